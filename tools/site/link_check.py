"""Finds links of a built site that are broken, depend on its base path, or load something from another host."""

import posixpath
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

from repository import SIMULATOR


class Page(HTMLParser):
    """The anchors of an HTML file, and its links with their tags."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: set[tuple[str, str]] = set()
        self.feed(file.read_text("utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name == "id":
                self.anchors.add(value)
            elif value and name in ("href", "src"):
                self.links.add((tag, value))


def broken_links(site: Path) -> list[str]:
    """Returns a line for each problem. Links into the simulator are left to tools/site/check, which runs them."""
    files = {file.relative_to(site).as_posix() for file in site.rglob("*") if file.is_file()}
    pages = {name: Page(site / name) for name in sorted(files) if name.endswith(".html")}

    def problem(name: str, tag: str, link: str) -> str | None:
        url = urlsplit(link)
        if url.scheme or url.netloc:
            return None if tag == "a" or url.scheme == "data" else "is loaded from another host"
        target = posixpath.normpath(posixpath.join(posixpath.dirname(name), unquote(url.path))) if url.path else name
        if target.startswith(("/", "../")):
            return "leaves the site's base path"
        if target == SIMULATOR:
            return None
        if target not in files:
            return "does not exist"
        if url.fragment and target in pages and unquote(url.fragment) not in pages[target].anchors:
            return "names a heading that does not exist"
        return None

    return [
        f"{name}: {link} {found}"
        for name, page in pages.items()
        for tag, link in sorted(page.links)
        if (found := problem(name, tag, link))
    ]
