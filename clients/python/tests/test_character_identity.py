"""A person types while an agent rewrites the whole string. A model knows the identity of each character."""

import contextlib
import itertools
import random
import tempfile

from moaiflow import EditRejected, Hub
from offline import offline_url
from real_hub import SharedHubTests

WORDS = ["the", "the", "teh", "a", "plan", "100", "is", "due", "on", "Monday"]


def rewritten(rng: random.Random, text: str) -> list[tuple[int | None, str]]:
    """Replaces some words. Each character has its index in `text`, or None if it is new."""
    characters = []
    for is_word, group in itertools.groupby(enumerate(text), lambda each: each[1].isalnum()):
        is_replaced = is_word and rng.random() < 0.2
        characters += [(None, letter) for letter in rng.choices("QXYZ", k=3)] if is_replaced else group
    return characters


class IdentityTests(SharedHubTests):
    def test_each_typed_character_stays_between_its_surviving_neighbours_or_is_reported(self) -> None:
        self.swarm.set_policy({"pattern": "doc*", "merge": {"/text": "text"}})
        accepted = 0
        for seed in range(24):
            with self.subTest(seed=seed), tempfile.TemporaryDirectory() as store, offline_url() as url:
                accepted += self.check(seed, store, url)
        # Only a key inside a replaced word has a reason to be refused.
        self.assertGreater(accepted, 24 * 3 * 0.7)

    def check(self, seed: int, store: str, url: str) -> int:
        rng = random.Random(seed)
        key = f"doc{seed}"
        text = "".join(rng.choice(WORDS) + rng.choice("     \n") for _ in range(40))
        characters = rewritten(rng, text)
        places = dict(zip("①②③", sorted(rng.sample(range(len(text)), 3), reverse=True), strict=True))
        self.alice.state.copy(key, initial={"text": text}, store=store).close()
        with Hub(url).swarm().join("alice").state.copy(key, store=store) as person:
            for typed, place in places.items():
                person.replace_text("/text", place, place, typed)
        with contextlib.suppress(EditRejected), self.bob.state.copy(key) as agent, agent.edit() as draft:
            draft.value["text"] = "".join(letter for _, letter in characters)
            if seed % 2:
                self.deliver(key, store)
        refused = self.deliver(key, store)
        if draft.outcome.status == "rejected":
            characters = list(enumerate(text))
        result = self.swarm.state.value(key)["text"]
        without_keys = str.maketrans("", "", "".join(places))
        self.assertEqual(result.translate(without_keys), "".join(letter for _, letter in characters))
        survivors = [(index, position) for position, (index, _) in enumerate(characters) if index is not None]
        for typed, place in places.items():
            if typed not in result:
                self.assertIn(typed, refused)
                continue
            found = len(result.partition(typed)[0].translate(without_keys))
            self.assertEqual(result.count(typed), 1)
            self.assertTrue(all((index < place) == (position < found) for index, position in survivors), (text, result))
        return sum(typed in result for typed in places)

    def deliver(self, key: str, store: str) -> str:
        person = self.alice.state.copy(key, store=store)
        with contextlib.closing(person), contextlib.suppress(EditRejected):
            person.flush()
        return str(person.refused_edits)
