"""Check that shielded work outlives its caller, and logs nothing if it then fails."""

import asyncio
import gc

import pytest

from cloudgrpc.common.system.shielding import run_shielded
from cloudgrpc.errors import DatabaseUnavailable

pytestmark = pytest.mark.quick


@pytest.mark.lengthy
def test_shielded_work_fails_silently_after_caller_is_cancelled():
    ended, reported = [], []

    async def work(may_end):
        await may_end.wait()
        ended.append(True)
        raise DatabaseUnavailable(reason="it is a standby")

    async def main():
        asyncio.get_running_loop().set_exception_handler(lambda _, context: reported.append(context["message"]))
        may_end = asyncio.Event()
        task = asyncio.create_task(work(may_end))
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(run_shielded(task), 0.01)
        may_end.set()
        await asyncio.wait({task})
        with pytest.raises(DatabaseUnavailable):
            await run_shielded(asyncio.create_task(work(may_end)))

    asyncio.run(main())
    gc.collect()
    assert (ended, reported) == ([True, True], [])
