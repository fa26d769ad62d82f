"""Property tests for pacing: a scrub reads all chunks evenly and on time, and repair slows down for users but never
stops.
"""

from __future__ import annotations

from collections import defaultdict

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.replication import repair, scrub
from cloudgrpc.core.replication.scrub import Claim

pytestmark = pytest.mark.quick

DAY = 86_400 * 1_000_000
IDS = st.text("0123456789abcdef", min_size=32, max_size=32)
SPANS = st.floats(1, 3650).map(lambda days: days * DAY)


@given(IDS, IDS)
def test_a_pass_goes_forward_with_the_ids_it_has_read(one: str, other: str) -> None:
    assert 0 <= scrub.position(one) < 1
    assert scrub.position(min(one, other)) <= scrub.position(max(one, other))
    assert scrub.position("") == 0


@given(IDS, SPANS, st.integers(0, 1 << 50))
def test_whatever_was_read_is_followed_within_the_time_of_a_pass(after: str, span: float, began: int) -> None:
    wait = scrub.wait_us(began, after, began, span)
    assert 0 <= wait <= span * scrub.PASS_PART
    assert scrub.wait_us(began, after, began + int(span), span) <= 0


@given(SPANS, st.lists(st.floats(0, 1), min_size=1, max_size=5), st.floats(0, 1))
def test_no_chunk_is_unread_for_longer_than_the_span(span: float, speeds: list[float], place: float) -> None:
    """Simulate passes at varying speeds, each reading the chunk at the same position in the ID range."""
    began, last_read = 0.0, None
    for speed in speeds:
        read_at = began + place * speed * scrub.PASS_PART * span
        if last_read is not None:
            assert read_at - last_read <= span * 1.000001
        last_read = read_at
        began = scrub.next_pass_at(int(began + speed * scrub.PASS_PART * span), span)


@given(st.lists(st.integers(0, 100), max_size=20), st.integers(1, 300))
def test_a_batch_is_the_first_chunks_that_fit_and_at_least_one(lengths: list[int], maximum: int) -> None:
    claims = [Claim(f"chunk{n}", "", length) for n, length in enumerate(lengths)]
    batch = scrub.batch(claims, maximum)
    assert list(batch) == claims[: len(batch)]
    total = sum(claim.length for claim in batch)
    assert total <= maximum or len(batch) == 1
    if len(batch) < len(claims):
        assert batch
        assert total + lengths[len(batch)] > maximum


@given(st.floats(0, 1), st.floats(0, 1), st.floats(0.1, 1000))
def test_copying_makes_way_for_people_but_never_stops(busy: float, busier: float, mib_s: float) -> None:
    less, more = sorted([busy, busier])
    assert repair.adapted(mib_s, 0) == mib_s
    assert mib_s * repair.MIN_PART <= repair.adapted(mib_s, more) <= repair.adapted(mib_s, less)


@given(st.floats(0, 1000))
def test_looking_at_all_copies_takes_a_twentieth_of_the_time_at_most(looked_s: float) -> None:
    assert looked_s <= (looked_s + repair.rest_s(looked_s)) / 20 + 1e-9


def after(trust: scrub.Trust, *passes: bool) -> scrub.Trust:
    for has_passed in passes:
        trust = trust.after(scrub.ProofResult.PASSED if has_passed else scrub.ProofResult.LOST)
    return trust


def test_two_failed_proofs_within_fifty_bring_distrust_and_a_hundred_passed_ones_end_it() -> None:
    full = scrub.Trust(scrub.FULL_PROOFS)
    assert after(full, True) == full
    assert not after(full, False, *[True] * 50, False).is_distrusted
    distrusted = after(full, False, *[True] * 49, False)
    assert after(distrusted, *[True] * 99, False, *[True] * 99).is_distrusted
    assert after(distrusted, *[True] * 100) == scrub.Trust()


@pytest.mark.parametrize(
    ("failures", "has_only_stalled"),
    [("STALLED STALLED", True), ("LOST STALLED STALLED", True), ("LOST LOST", False), ("STALLED LOST LOST", False)],
)
def test_distrust_is_put_down_to_stalls_until_two_chunks_were_lost(failures: str, has_only_stalled: bool) -> None:
    trust = after(scrub.Trust(), False, *[True] * 50)  # a lost chunk that has since been forgiven
    for name in failures.split():
        trust = trust.after(scrub.ProofResult[name])
    assert trust.is_distrusted
    assert trust.has_only_stalled == has_only_stalled


def test_the_manual_states_how_soon_a_node_without_a_tenth_of_its_chunks_is_distrusted() -> None:
    chances, hours = {(scrub.Trust(scrub.FULL_PROOFS), 0): 1.0}, {}  # keyed by trust and elapsed twelfths of an hour
    for _ in range(200):
        before, chances = chances, defaultdict(float)
        for (trust, steps), chance in before.items():
            at = steps + (scrub.NEW_RATE if trust.proofs == scrub.FULL_PROOFS else 1)
            for has_passed, odds in ((True, 0.9), (False, 0.1)):
                if (then := after(trust, has_passed)).is_distrusted:
                    hours[at / scrub.NEW_RATE] = hours.get(at / scrub.NEW_RATE, 0) + chance * odds
                elif chance > 1e-7:
                    chances[then, at] += chance * odds
    assert sum(chance for hour, chance in hours.items() if hour <= 9) > 0.5
    assert sum(chance for hour, chance in hours.items() if hour <= 48) > 0.99
