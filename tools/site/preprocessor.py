"""An mdBook preprocessor that connects the manual with the repository and with the simulator.

The manual links to files outside docs/, as a repository browser expects. Each such file or folder becomes a chapter,
so the site needs no address of the repository.
"""

import json
import posixpath
import re
import sys
from collections.abc import Iterator
from typing import Any
from urllib.parse import quote, unquote, urlsplit

from glossary import GLOSSARY, link_terms
from repository import COURSE, PROJECT_PAGES, ROOT, SIMULATOR, children, download_path, files, relative, site_path

# A part of mdBook's JSON form of a book.
Item = dict[str, Any]

INVITATION = (
    f"**Try it without installing:** [take the lessons]({COURSE}), [run a lab](reference/labs.md), "
    f"or [break a cluster]({SIMULATOR}#lab=free-play)."
)
LABS_INVITATION = (
    f"**Click a lab's name to run it in your browser.** In [free play](../{SIMULATOR}#lab=free-play), you break three "
    f"brokers yourself. If you are new to Kafka, begin with [the lessons](../{COURSE})."
)
# Code is matched first, so that what looks like a link in it stays as it is.
CODE_OR_LINK = re.compile(
    r"(?P<ticks>`+)(?!`).*?(?<!`)(?P=ticks)(?!`)|(?P<opening>\]\(|^\[[^\]^\n]+\]: +)(?P<target>[^\s)]+)",
    re.DOTALL | re.MULTILINE,
)


def main() -> None:
    if sys.argv[1:2] == ["supports"]:
        return
    _, book = json.load(sys.stdin)
    items = book["items"]
    manual = {f"docs/{page['path']}": page for page in chapters(items)}
    links = Links()
    glossary = manual[GLOSSARY]["content"]
    for path, page in manual.items():
        page["path"] = site_path(path)
        page["content"] = links.rewrite(link_terms(page["content"], path, glossary), path)
    for path in sorted(files() - manual.keys() - {"docs/SUMMARY.md"}):
        if path.startswith("docs/") and path.endswith(".md"):
            links.errors.append(f"{path} is not in the manual: add it to docs/SUMMARY.md")

    front_page = manual["docs/index.md"]
    front_page["content"] = add_after_introduction(front_page["content"], INVITATION)
    labs_page = manual["docs/reference/labs.md"]
    labs_page["content"] = link_labs(add_after_introduction(labs_page["content"], LABS_INVITATION))

    items.append({"PartTitle": "Project"})
    items += [chapter(title, site_path(path), render(path, links)) for path, title in PROJECT_PAGES.items()]
    items.append(source_chapter(links))
    if links.errors:
        sys.exit("\n".join(links.errors))
    json.dump(book, sys.stdout)


class Links:
    """Turns links within the repository into links within the site, and collects their targets outside docs/."""

    def __init__(self) -> None:
        self.targets = {"LICENSE-APACHE", "LICENSE-MIT"}
        self.errors: list[str] = []

    def rewrite(self, markdown: str, path: str) -> str:
        def replace(found: re.Match[str]) -> str:
            return found[0] if found["ticks"] else found["opening"] + self.resolve(found["target"], path)

        return CODE_OR_LINK.sub(replace, markdown)

    def resolve(self, link: str, path: str) -> str:
        url = urlsplit(link)
        if url.scheme or url.netloc or not url.path:
            return link
        target = posixpath.normpath(posixpath.join(posixpath.dirname(path), unquote(url.path)))
        if target == "docs/SUMMARY.md" or target == "docs":
            target = "docs/index.md"
        if not target.startswith("docs/"):
            if target not in files() and not children(target):
                self.errors.append(f"{path} links to {link}, which git does not track: correct the link, or add the file")
                return link
            self.targets.add(target)
        return url._replace(path=quote(relative(site_path(target), site_path(path)))).geturl()


def chapters(items: list[Item | str]) -> Iterator[Item]:
    for item in items:
        if isinstance(item, dict) and "Chapter" in item:
            if item["Chapter"]["path"]:
                yield item["Chapter"]
            yield from chapters(item["Chapter"]["sub_items"])


def chapter(name: str, path: str, content: str, number: list[int] | None = None) -> Item:
    """Returns a new chapter. The length of `number` is its depth in the table of contents."""
    fields = {"name": name, "content": content, "number": number, "path": path, "source_path": path}
    return {"Chapter": {**fields, "sub_items": [], "parent_names": []}}


def add_after_introduction(markdown: str, paragraph: str) -> str:
    title, introduction, rest = markdown.split("\n\n", 2)
    return f"{title}\n\n{introduction}\n\n{paragraph}\n\n{rest}"


def link_labs(markdown: str) -> str:
    """Gives each row an anchor, and links the name of each lab to the simulator, whose menu has no incidents."""

    def replace(found: re.Match[str]) -> str:
        name = found[1]
        is_lab = f"scenarios/labs/{name}.json" in files()
        cell = f"[`{name}`](../{SIMULATOR}#lab={name})" if is_lab else f"`{name}`"
        return f'| <span id="{name}"></span>{cell} |'

    return re.sub(r"^\| `([\w-]+)` \|", replace, markdown, flags=re.MULTILINE)


def source_chapter(links: Links) -> Item:
    """Returns a chapter with a page for each linked file and folder, and for those that they link to in turn."""
    pages: dict[str, str] = {}
    while waiting := links.targets - pages.keys() - PROJECT_PAGES.keys():
        pages |= {path: render(path, links) for path in sorted(waiting)}
    index = "source/index.md"
    outermost = [path for path in sorted(pages) if posixpath.dirname(path) not in pages]
    parent = chapter("Files", index, f"# Files\n\nThe manual refers to these files.\n\n{listing(outermost, index)}", [1])
    items: dict[str, Item] = {}
    for path in sorted(pages):
        folder = items.get(posixpath.dirname(path), parent)["Chapter"]
        name = path if path in outermost else posixpath.basename(path)
        number = [*folder["number"], len(folder["sub_items"]) + 1]
        items[path] = chapter(name, site_path(path), pages[path], number)
        folder["sub_items"].append(items[path])
    return parent


def listing(paths: list[str], page: str) -> str:
    return "".join(f"- [`{path}`]({quote(relative(site_path(path), page))})\n" for path in paths)


def render(path: str, links: Links) -> str:
    """Returns the Markdown that shows a file or folder."""
    page = site_path(path)
    if entries := children(path):
        links.targets.update(entries)
        return f"# `{path}`\n\n{listing(entries, page)}"
    head = f'# `{path}`\n\n<a href="{quote(relative(download_path(path), page))}" download>Download</a>\n\n'
    try:
        text = (ROOT / path).read_text("utf-8")
    except UnicodeDecodeError:
        return head
    if path.endswith(".md"):
        return links.rewrite(text, path)
    fence = "```" + max(re.findall("`+", text), key=len, default="")
    language = (ROOT / path).suffix.removeprefix(".") or "text"
    return f"{head}{fence}{language}\n{text.rstrip()}\n{fence}\n"


if __name__ == "__main__":
    main()
