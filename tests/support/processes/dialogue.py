"""Answer a command's questions in a terminal."""

import io
from contextlib import closing

import pexpect

PATIENCE_S = 400
CTRL_C = "\x03"


def run_dialogue(command, steps, exit_code=0, **options) -> str:
    """Run a command, and return its output. `steps` has the text of each question, in order, and its answer."""
    transcript = io.StringIO()
    screen = pexpect.spawn(
        command[0], command[1:], encoding="utf-8", timeout=PATIENCE_S, dimensions=(50, 400), **options
    )
    with closing(screen):
        screen.logfile_read = transcript
        try:
            for question, answer in steps:
                screen.expect_exact(question)
                screen.sendline(answer)
            screen.expect(pexpect.EOF)
        finally:
            print(transcript.getvalue())
    assert exit_code in {None, screen.exitstatus}, screen.exitstatus
    return transcript.getvalue()
