"""Reads and edits of a text's sections."""

from moaiflow import Edit, MergeConflict
from real_hub import SharedHubTests

SETUP = "## Setup\n\nInstall it.\n\n### Linux\n\nUse apt.\n"
USAGE = "## Usage\n\nRun it.\n"
NOTES = "## Notes\n\nRun it.\n"


class SectionTests(SharedHubTests):
    def setUp(self):
        super().setUp()
        self.state = self.alice.state
        self.state.merge("guide.md", f"{SETUP}\n{USAGE}\n{NOTES}")

    def lines(self):
        return [line for line in self.state.value("guide.md").splitlines() if line]

    def test_a_section_is_read_with_its_subsections(self):
        self.state.merge("book", {"text": f"{SETUP}\n{USAGE}"})
        self.assertEqual(self.state.value("guide.md", section="## Setup"), SETUP)
        self.assertEqual(self.state.value("book", path="/text", section="Setup > Linux"), "### Linux\n\nUse apt.\n")
        self.assertEqual(self.state.value("guide.md", "absent", section="Other"), "absent")
        with self.assertRaisesRegex(ValueError, "section is empty"):
            self.state.read("guide.md", section="")

    def test_each_edit_applies_to_its_section(self):
        self.state.edit(
            "guide.md", Edit.append("", "Or dnf.\n", section="Linux"),
            Edit.replace_text("", "Run", "Read", section="Notes"), Edit.remove("", section="Usage", old=USAGE),
            Edit.move_section("", "Notes", before="Setup"))
        self.assertEqual(
            self.lines(), ["## Notes", "Read it.", "## Setup", "Install it.", "### Linux", "Use apt.", "Or dnf."])
        with self.assertRaises(MergeConflict) as refused:
            self.state.edit("guide.md", Edit.move_section("", "Notes", after="Usage"))
        self.assertEqual(refused.exception.conflicts[0]["reason"], "not_found")
        with self.assertRaisesRegex(TypeError, "either before or after"):
            Edit.move_section("", "Notes")

    def test_a_reading_of_a_section_is_the_base_for_replacing_it(self):
        reading = self.state.read("guide.md", section="Usage")
        self.bob.state.edit("guide.md", Edit.append("", "Twice.\n", section="Notes"))
        self.state.edit("guide.md", Edit.set("", "Start it.\n", section="Usage"), base=reading)
        self.assertEqual(self.lines()[4:], ["## Usage", "Start it.", "## Notes", "Run it.", "Twice."])
