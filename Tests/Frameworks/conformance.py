"""Runs LangGraph's conformance suite for checkpointers."""

from langgraph.checkpoint.conformance import checkpointer_test, validate
from langgraph.checkpoint.conformance.capabilities import Capability
from moaiflow.langgraph import SwarmSaver


async def check_conformance(test, member, make_saver=SwarmSaver):
    @checkpointer_test(name="SwarmSaver")
    async def saver():
        yield make_saver(member)

    report = await validate(saver)
    test.assertEqual(set(report.results), {capability.value for capability in Capability})
    for name, result in report.results.items():
        with test.subTest(name):
            test.assertEqual(result.failures, [])
            test.assertEqual((result.detected, result.passed, result.tests_skipped), (True, True, 0))
            test.assertGreater(result.tests_passed, 0)
