"""Tells an orderly end of a file from one by an exception, also where no `with` block of the file reports it.

Python has no interface for the second question, so the answer comes from the instruction that is running. One that is
not recognised counts as orderly, which is what local files and fsspec's own assume in every case.
"""

import opcode
import sys
from types import FrameType


def is_failure(error: BaseException | None) -> bool:
    if isinstance(error, SystemExit):
        return error.code not in (None, 0)
    return error is not None and not isinstance(error, GeneratorExit)


def _instruction(frame: FrameType, distance: int = 0) -> str:
    code, offset = frame.f_code.co_code, frame.f_lasti + 2 * distance
    return opcode.opname[code[offset]] if 0 <= offset < len(code) else ""


def is_leaving_with_block(error: BaseException | None) -> bool:
    """Whether an __exit__ is running for this failure, as opposed to an `except` block that deals with it."""
    traceback = error.__traceback__ if error is not None and is_failure(error) else None
    return traceback is not None and _instruction(traceback.tb_frame) == "WITH_EXCEPT_START"


def is_dropping_failure(frame: FrameType | None) -> bool:
    """Whether the frame is at the end of an `except` block, which frees the variables of the functions that failed."""
    if frame is None or "SystemExit" in frame.f_code.co_names:  # which may have been sys.exit(0)
        return False
    clears_name = _instruction(frame, -2) == "POP_EXCEPT" and _instruction(frame, 1).startswith("DELETE_")
    return clears_name or _instruction(frame) == "POP_EXCEPT"


def program_has_failed() -> bool:
    """Whether an exception has ended the main thread. Prompts and test runners also record those that they survive."""
    traceback = getattr(sys, "last_traceback", None)
    uncaught = traceback is not None and traceback.tb_frame.f_back is None and not hasattr(sys, "ps1")
    return uncaught or is_failure(sys.exception())
