/**
 * Checks that references are not broken: file names in comments (`group-commit.ts`), and file
 * names, links and anchors in Markdown. Single-letter file names are treated as examples.
 */
import { posix } from "node:path";

const comments = /\/\*[\s\S]*?\*\/|(?<=^|\s)\/\/[^\n]*/g;
const fileInComment =
  /(?<![\w*{}./-])(?:\.\.?\/)*((?:[\w.-]+\/)*[\w-]{2,}(?:\.\w+)*\.(?:ts|md))(?!\w)/g;
const fileInPage = /`((?:[\w.-]+\/)+[\w-]{2,}(?:\.\w+)*\.(?:ts|md|proto))`/g;
const linkInPage = /\]\(([^)\s]+)\)/g;
const codeBlock = /^```[\s\S]*?^```/gm;

/**
 * Returns one message per broken reference. `texts` holds all of the project's text files by path.
 */
export function checkReferences(texts: ReadonlyMap<string, string>): string[] {
  const ends = new Set([...texts.keys()].flatMap(pathSuffixes));
  return [...texts].flatMap(([path, text]) => {
    if (path.endsWith(".md")) return pageFaults(path, text, { texts, ends });
    if (!path.endsWith(".ts")) return [];
    return namesIn(text.match(comments)?.join("\n") ?? "", fileInComment)
      .filter((name) => !ends.has(name))
      .map((name) => `${path}: a comment names ${name}, which is not there`);
  });
}

function pageFaults(
  path: string,
  text: string,
  { texts, ends }: { readonly texts: ReadonlyMap<string, string>; readonly ends: Set<string> },
): string[] {
  const prose = text.replace(codeBlock, "");
  const files = namesIn(prose, fileInPage).filter((name) => !ends.has(name));
  const links = namesIn(prose, linkInPage).filter((link) => {
    if (/^\w+:/.test(link) || link === "LICENSE") return false;
    const [file = "", heading] = link.split("#");
    const target = file === "" ? path : posix.join(posix.dirname(path), file).replace(/\/$/, "");
    if (heading !== undefined) return !headingsOf(texts.get(target) ?? "").has(heading);
    return !texts.has(target) && ![...texts.keys()].some((each) => each.startsWith(`${target}/`));
  });
  return [...files, ...links].map((name) => `${path}: names ${name}, which is not there`);
}

function namesIn(text: string, pattern: RegExp): string[] {
  return Array.from(text.matchAll(pattern), ([, name = ""]) => name);
}

/** Returns the suffixes of a path, such as "a/b/c.ts", "b/c.ts" and "c.ts". */
function pathSuffixes(path: string): string[] {
  const parts = path.split("/");
  return parts.map((_, at) => parts.slice(at).join("/"));
}

/** Returns the link anchors of a page's headings. */
function headingsOf(page: string): Set<string> {
  const titles = namesIn(page.replace(codeBlock, ""), /^#+ (.*)$/gm);
  const anchorOf = (title: string): string => {
    return title
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-");
  };
  return new Set(titles.map(anchorOf));
}
