"""Has gridctl put files on disk before the grid deletes its copy of them. An older gridctl cannot do that."""

from pathlib import Path

from ._server import Server


def flush_before_seal(server: Server, folder: Path, path: Path) -> None:
    """Queue a file or tree inside a folder. gridctl queues the files that it collects itself."""
    if server.supports("flush"):
        server.ask("flush", into=str(folder), path=str(path))


def flush_now(server: Server) -> None:
    """Flush all queued files."""
    if server.supports("flush"):
        server.ask("flush", now=True)
