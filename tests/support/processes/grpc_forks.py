"""Turn off gRPC's fork handlers in the test process. This must be imported before `grpc` is.

`pexpect` forks, and then closes the child's file descriptors. The handlers restart gRPC's poller in that child, which
sometimes aborts it before it can run the program.
"""

import importlib
import os
from unittest import mock

# gRPC reads the variable when it's imported and when it first starts. The programs under test mustn't inherit it.
with mock.patch.dict(os.environ, GRPC_ENABLE_FORK_SUPPORT="0"):
    importlib.import_module("grpc").insecure_channel("unix:unused").close()
