"""Has gridctl put files on disk before the grid deletes its copy of them. An older gridctl cannot do that."""

from pathlib import Path

from ._server import Server


def flush(server: Server, folder: Path, path: Path, now: bool = False) -> None:
    """Flush a file or tree inside a folder, by default before the next seal. gridctl flushes the files that it collects itself."""
    if server.supports("flush"):
        server.ask("flush", into=str(folder), path=str(path), now=now)
