"""Find code that neither the program nor its scripts use. Code that only tests use counts as unused."""

from __future__ import annotations

import pytest
from vulture import Vulture

from support.processes.program import ROOT

pytestmark = pytest.mark.quick

# Names that are called by a library, or looked up from a string in a table.
CALLED_BY_NAME = {
    "build.spec, and the process that scripts/page.py starts": "make_stub collect_web_app_licences",
    "build.spec": "make_library make_data_files",
    "Python": "__getattr__ __dir__ __init_subclass__ seekable readall _dealloc_warn",
    "asyncio": "connection_made data_received connection_lost pause_writing resume_writing",
    "cmd2": "do_*",
    "fsspec": "DriveFileSystem created modified cp_file mv cat_file pipe_file _fetch_range",
    "gRPC": "intercept_service",
    "html.parser": "handle_starttag handle_endtag unknown_decl",
    "mypy": "plugin get_method_hook get_function_hook",
    "Textual": "on_* action_* _fatal_error",
    "urllib3": "_new_conn",
    "client/admin/certs/role.py": "list_authorities",
    "host/doctor/role.py": "run_checks check_*",
    "events that earlier releases recorded": "HandshakeRefused",
    "the tests": "from_values set_source run_round wait_for_busy_tasks suspended",
    "those who try the payment sandbox": "revoke_tokens",
}


@pytest.mark.lengthy
def test_program_has_no_unused_function_class_or_argument() -> None:
    vulture = Vulture(ignore_names=" ".join(CALLED_BY_NAME.values()).split())
    vulture.scavenge([ROOT / "cloudgrpc", ROOT / "scripts"])
    unused = [
        item.get_report()
        for item in vulture.get_unused_code()
        # Fields are often read only by libraries and templates, which vulture can't see. So only report the variables
        # that it's certain about, which are unused arguments.
        if (item.typ not in {"variable", "attribute"} or item.confidence == 100) and "pb" not in item.filename.parts
    ]
    assert unused == []
