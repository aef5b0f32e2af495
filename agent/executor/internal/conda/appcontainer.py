"""Adapt temporary folders and multiprocessing to a Windows AppContainer."""

import _winapi
import os

_PIPES = "\\\\.\\pipe\\"
_LOCAL_PIPES = _PIPES + "LOCAL\\"
_mkdir = os.mkdir


class _Mkdir:
    """Ignore the mode: 0o700, which tempfile uses, would lock the container out of its own folder.

    Unlike a function, an instance is not bound when older versions of pathlib store it in a class.
    """

    def __call__(self, path: str, mode: int = 0o777, *, dir_fd: "int | None" = None) -> None:
        _mkdir(path, dir_fd=dir_fd)


def _use_local_pipes(function: str) -> None:
    """Move the pipes of a function of _winapi to the only namespace in which a container may create them."""
    original = getattr(_winapi, function)

    def call(name: str, *args: int) -> "int | None":
        if name.startswith(_PIPES) and not name.startswith(_LOCAL_PIPES):
            name = _LOCAL_PIPES + name[len(_PIPES):]
        return original(name, *args)  # type: ignore[no-any-return]

    setattr(_winapi, function, call)


os.mkdir = _Mkdir()  # type: ignore[assignment]
for _function in ("CreateNamedPipe", "CreateFile", "WaitNamedPipe"):
    _use_local_pipes(_function)
