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

LABS_PAGE = "browser.md"
# Code is matched first, so that what looks like a link in it stays as it is.
CODE_OR_LINK = re.compile(
    r"(?P<ticks>`+)(?!`).*?(?<!`)(?P=ticks)(?!`)|(?P<opening>\]\(|^\[[^\]^\n]+\]: +)(?P<target>[^\s)]+)",
    re.DOTALL | re.MULTILINE,
)


def main() -> None:
    if sys.argv[1:2] == ["supports"]:
        return
    context, book = json.load(sys.stdin)
    items = book["items"]
    manual = {f"docs/{page['path']}": page for page in chapters(items)}
    links = Links()
    glossary = manual[GLOSSARY]["content"]
    for path, page in manual.items():
        page["path"] = site_path(path)
        page["content"] = links.rewrite(link_terms(page["content"], path, glossary), path)
    moved = {f"docs{old.removesuffix('.html')}.md" for old in context["config"]["output"]["html"]["redirect"]}
    for path in sorted(files() - manual.keys() - moved - {"docs/SUMMARY.md"}):
        if path.startswith("docs/") and path.endswith(".md"):
            links.errors.append(f"{path} is not in the manual: add it to docs/SUMMARY.md")

    link_simulator(manual["docs/index.md"], manual["docs/labs.md"])
    items.insert(1, chapter("Labs in the browser", LABS_PAGE, links.rewrite(labs_page(), f"docs/{LABS_PAGE}")))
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


def labs() -> dict[str, str]:
    """Returns the file of each lab by its name."""
    return {(ROOT / path).stem: path for path in children("scenarios/labs") if path.endswith(".json")}


def link_simulator(front_page: Item, answers: Item) -> None:
    title, introduction, rest = front_page["content"].split("\n\n", 2)
    invitation = (
        f"**Try it without installing:** [take the lessons]({COURSE}), [run a lab]({LABS_PAGE}), "
        f"or [break a cluster]({SIMULATOR}#lab=free-play)."
    )
    front_page["content"] = f"{title}\n\n{introduction}\n\n{invitation}\n\n{rest}"
    for name in labs():
        heading = re.compile(rf"^#+ `?{re.escape(name)}`?$", re.MULTILINE)
        answers["content"] = heading.sub(rf"\g<0>\n\n[Run it in the browser]({SIMULATOR}#lab={name})\n", answers["content"])


def labs_page() -> str:
    lines = [
        "# Labs in the browser\n",
        'The simulator runs in your browser. "Copy a link" gives an address that repeats your run on any device.\n',
        f"**[Free play]({SIMULATOR}#lab=free-play)** starts three brokers that you [break with clicks or commands](page.md#free-play).",
        f"If you are new to Kafka, begin with [the lessons]({COURSE}).",
        "Each lab is a file in [`scenarios/labs`](../scenarios/labs).",
    ]
    paths = labs()
    # The page of answers has the labs in teaching order, under their topics.
    for level, name in re.findall(r"^(###?) (.+)$", (ROOT / "docs/labs.md").read_text("utf-8"), re.MULTILINE):
        if level == "##":
            lines.append(f"\n## {name}")
        elif path := paths.get(name):
            title, question = scenario_text(path, "title"), scenario_text(path, "about")
            lines.append(f"\n**[{title}]({SIMULATOR}#lab={name})**\\")
            lines.append(f"{question} [Answer](labs.md#{name}), [scenario](../{path})")
    return "\n".join(lines)


def scenario_text(path: str, key: str) -> str:
    """Returns a string of a scenario as Markdown. Scenarios may have comments, which `json` refuses."""
    found = re.search(rf'"{key}":\s*("(?:[^"\\]|\\.)*")', (ROOT / path).read_text("utf-8"))
    if not found:
        sys.exit(f'{path} has no "{key}", which the list of labs shows: add one')
    return re.sub(r"[\\*_<\[\]|]", r"\\\g<0>", json.loads(found[1]))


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
