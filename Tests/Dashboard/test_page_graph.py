"""Tests the dashboard's dependency graph."""

import random

import pytest
from page_browser import ActionChains, By, Keys, PageTestCase
from real_hub import eventually

pytestmark = pytest.mark.slow

# Returns the number of overlapping boxes, and of points on edges that lie inside a box.
COLLISIONS = """
    const boxes = [...document.querySelectorAll(".node")].map((node) => {
      const {e: x, f: y} = node.transform.baseVal[0].matrix;
      const {width, height} = node.querySelector("rect").getBBox();
      return {x, y, width, height};
    });
    const covers = (box, x, y) => x > box.x + 1 && x < box.x + box.width - 1 && y > box.y && y < box.y + box.height;
    let collisions = boxes.filter((a) => boxes.some((b) => a !== b && covers(a, b.x + 2, b.y + 1))).length;
    for (const edge of document.querySelectorAll(".edge")) {
      for (let length = edge.getTotalLength(); length > 0; length -= 60) {
        const {x, y} = edge.getPointAtLength(length);
        if (boxes.some((box) => covers(box, x, y))) collisions += 1;
      }
    }
    return collisions;"""

FITS = """
    const bounds = (selector) => document.querySelector(selector).getBoundingClientRect();
    const [inner, outer] = [bounds(".canvas > g"), bounds(".viewport")];
    return inner.left >= outer.left && inner.right <= outer.right && inner.top >= outer.top &&
        inner.bottom <= outer.bottom;"""


class GraphTests(PageTestCase):
    def transform(self) -> list[float]:
        """The graph's x, y and scale."""
        return self.browser.execute_script("""
            const {e, f, a} = document.querySelector(".canvas > g").getCTM();
            return [Math.round(e), Math.round(f), a];""")

    def test_no_edge_runs_behind_a_box_among_300_tasks(self) -> None:
        generator = random.Random(1)
        dependencies = [
            generator.sample(range(max(0, number - 60), number), min(number, generator.choice([0, 1, 1, 2])))
            for number in range(300)]
        self.ann.add_plan([
            {"name": f"t{number}", "payload": f"step {number}", "depends_on": [f"t{other}" for other in others]}
            for number, others in enumerate(dependencies)])
        self.open("tasks/graph")
        eventually(lambda: len(self.texts(".node")) == 300)
        self.assertEqual(len(self.texts(".edge")), sum(map(len, dependencies)))
        self.assertEqual(self.browser.execute_script(COLLISIONS), 0)
        eventually(lambda: self.browser.execute_script(FITS))

    def test_failed_and_blocked_tasks_have_different_colors(self) -> None:
        failed, _, _ = self.ann.add_plan([
            {"name": "a", "payload": "a", "max_attempts": 1}, {"name": "b", "payload": "b", "depends_on": ["a"]},
            {"payload": "c", "depends_on": ["b"]}])
        self.ann.fail(self.ann.take(failed).token, "no")
        self.open("tasks/graph")
        self.sees("Fit to view")
        self.assertEqual(self.texts(".legend li")[:2], ["Failed", "Blocked"])
        failed, blocked, indirectly_blocked = self.browser.execute_script(
            "return [...document.querySelectorAll('.node rect')].map((box) => getComputedStyle(box).stroke)")
        self.assertNotEqual(failed, blocked)
        self.assertEqual(blocked, indirectly_blocked)

    def test_pan_and_zoom(self) -> None:
        self.ann.add_plan([{"name": "a", "payload": "first"}, {"payload": "second", "depends_on": ["a"]}])
        self.open("tasks/graph")
        self.sees("Fit to view")
        eventually(lambda: self.transform()[0] > 0)
        fitted = x, y, scale = self.transform()

        # Dragging a box pans the graph, and does not open the task.
        box = self.browser.find_element(By.CSS_SELECTOR, ".node rect")
        ActionChains(self.browser, duration=0).drag_and_drop_by_offset(box, 40, 30).perform()
        self.assertEqual(self.transform(), [x + 40, y + 30, scale])
        self.ann.add_task("third")
        eventually(lambda: len(self.texts(".node")) == 3)
        self.assertEqual(self.transform(), [x + 40, y + 30, scale], "an update keeps the position")

        self.field(".viewport")
        self.types(Keys.ARROW_LEFT)
        self.assertEqual(self.transform()[0], x + 120)
        self.types("+")
        self.assertEqual(self.transform()[2], 1.25)
        self.types("0")
        self.assertEqual(self.transform()[2], fitted[2])

        wheel = {"type": "mouseWheel", "x": 700, "y": 300, "deltaX": 0, "deltaY": 100}
        self.browser.execute_cdp_cmd("Input.dispatchMouseEvent", wheel)
        eventually(lambda: self.transform()[2] < 1)
        self.press("Fit to view")
        for phase, spread in [("touchStart", [-20, 20]), ("touchMove", [-40, 40]), ("touchEnd", [])]:
            fingers = [{"id": index, "x": 700 + offset, "y": 200} for index, offset in enumerate(spread)]
            self.browser.execute_cdp_cmd("Input.dispatchTouchEvent", {"type": phase, "touchPoints": fingers})
        eventually(lambda: abs(self.transform()[2] - 2) < 0.01)

        self.press("Fit to view")
        ActionChains(self.browser, duration=0).click(self.browser.find_element(By.CSS_SELECTOR, ".node rect")).perform()
        eventually(lambda: self.texts("h1") == ["first"])
