"""Property tests for pacing: a scrub reads all chunks evenly and on time, and repair slows down for users but never
stops.
"""

from __future__ import annotations

from collections import defaultdict

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.replication import repair, scrub
from cloudgrpc.core.replication.scrub import ExpectedChunk

pytestmark = pytest.mark.quick

DAY = 86_400 * 1_000_000
IDS = st.text("0123456789abcdef", min_size=32, max_size=32)
SPANS = st.floats(1, 3650).map(lambda days: days * DAY)


@given(IDS, IDS)
def test_scrub_position_increases_with_chunk_id(one: str, other: str) -> None:
    assert 0 <= scrub.estimate_pass_progress(one) < 1
    assert scrub.estimate_pass_progress(min(one, other)) <= scrub.estimate_pass_progress(max(one, other))
    assert scrub.estimate_pass_progress("") == 0


@given(IDS, SPANS, st.integers(0, 1 << 50))
def test_scrub_wait_never_exceeds_pass_duration(after: str, span: float, began: int) -> None:
    wait = scrub.wait_us(began, after, began, span)
    assert 0 <= wait <= span * scrub.PASS_FRACTION
    assert scrub.wait_us(began, after, began + int(span), span) <= 0


@given(SPANS, st.lists(st.floats(0, 1), min_size=1, max_size=5), st.floats(0, 1))
def test_scrub_reads_every_chunk_within_span(span: float, speeds: list[float], place: float) -> None:
    """Simulate passes at varying speeds, each reading the chunk at the same position in the ID range."""
    began, last_read = 0.0, None
    for speed in speeds:
        read_at = began + place * speed * scrub.PASS_FRACTION * span
        if last_read is not None:
            assert read_at - last_read <= span * 1.000001
        last_read = read_at
        began = scrub.compute_next_pass_at(int(began + speed * scrub.PASS_FRACTION * span), span)


@given(st.lists(st.integers(0, 100), max_size=20), st.integers(1, 300))
def test_scrub_batch_takes_first_chunks_that_fit_and_is_never_empty(lengths: list[int], maximum: int) -> None:
    claims = [ExpectedChunk(f"chunk{n}", "", length) for n, length in enumerate(lengths)]
    batch = scrub.take_batch(claims, maximum)
    assert list(batch) == claims[: len(batch)]
    total = sum(claim.length for claim in batch)
    assert total <= maximum or len(batch) == 1
    if len(batch) < len(claims):
        assert batch
        assert total + lengths[len(batch)] > maximum


@given(st.floats(0, 1), st.floats(0, 1), st.floats(0.1, 1000))
def test_repair_slows_down_for_users_but_never_stops(busy: float, busier: float, mib_s: float) -> None:
    less, more = sorted([busy, busier])
    assert repair.adapt_rate(mib_s, 0) == mib_s
    assert mib_s * repair.MIN_RATE_FRACTION <= repair.adapt_rate(mib_s, more) <= repair.adapt_rate(mib_s, less)


@given(st.floats(0, 1000))
def test_audit_uses_no_more_than_five_percent_of_time(looked_s: float) -> None:
    assert looked_s <= (looked_s + repair.audit_pause_s(looked_s)) / 20 + 1e-9


def apply_proofs(trust: scrub.NodeProofHistory, *passes: bool) -> scrub.NodeProofHistory:
    for has_passed in passes:
        trust = trust.after(scrub.ProofResult.PASSED if has_passed else scrub.ProofResult.LOST)
    return trust


def test_two_failed_proofs_in_fifty_cause_distrust_and_hundred_passes_clear_it() -> None:
    full = scrub.NodeProofHistory(scrub.PROOFS_FOR_FULL_SHARE)
    assert apply_proofs(full, True) == full
    assert not apply_proofs(full, False, *[True] * 50, False).is_distrusted
    distrusted = apply_proofs(full, False, *[True] * 49, False)
    assert apply_proofs(distrusted, *[True] * 99, False, *[True] * 99).is_distrusted
    assert apply_proofs(distrusted, *[True] * 100) == scrub.NodeProofHistory()


@pytest.mark.parametrize(
    ("failures", "has_only_stalled"),
    [("STALLED STALLED", True), ("LOST STALLED STALLED", True), ("LOST LOST", False), ("STALLED LOST LOST", False)],
)
def test_distrust_is_attributed_to_stalls_until_two_chunks_are_lost(failures: str, has_only_stalled: bool) -> None:
    trust = apply_proofs(scrub.NodeProofHistory(), False, *[True] * 50)  # a lost chunk that has since been forgiven
    for name in failures.split():
        trust = trust.after(scrub.ProofResult[name])
    assert trust.is_distrusted
    assert trust.has_only_stalled == has_only_stalled


def test_time_to_distrust_node_missing_tenth_of_chunks_matches_manual() -> None:
    chances, hours = (
        {(scrub.NodeProofHistory(scrub.PROOFS_FOR_FULL_SHARE), 0): 1.0},
        {},
    )  # probabilities: by (proof history, 5-minute steps elapsed), and by hour of distrust
    for _ in range(200):
        before, chances = chances, defaultdict(float)
        for (trust, steps), chance in before.items():
            at = steps + (scrub.NEW_NODE_RATE_FACTOR if trust.proofs == scrub.PROOFS_FOR_FULL_SHARE else 1)
            for has_passed, odds in ((True, 0.9), (False, 0.1)):
                if (next_trust := apply_proofs(trust, has_passed)).is_distrusted:
                    hours[at / scrub.NEW_NODE_RATE_FACTOR] = (
                        hours.get(at / scrub.NEW_NODE_RATE_FACTOR, 0) + chance * odds
                    )
                elif chance > 1e-7:
                    chances[next_trust, at] += chance * odds
    assert sum(chance for hour, chance in hours.items() if hour <= 9) > 0.5
    assert sum(chance for hour, chance in hours.items() if hour <= 48) > 0.99
