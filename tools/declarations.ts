/**
 * Finds the public declarations in the .d.ts files that the compiler has written. Their layout is
 * regular enough to need no parser: a declaration starts in the first column, and its members are
 * indented.
 */
import { posix } from "node:path";

export interface Declaration {
  readonly name: string;
  readonly file: string;
  /** The source text, including member comments and all overloads of a function. */
  readonly code: string;
  readonly comment: string;
  /** Whether users can import the name. If false, it only appears in a public signature. */
  readonly isExported: boolean;
  /** The names of the other declarations that this declaration refers to. */
  readonly uses: readonly string[];
}

type Read = (file: string) => string;
type Found = Pick<Declaration, "name" | "file" | "code" | "comment">;

const comment = String.raw`\/\*\*(?:(?!\*\/)[^])*\*\/`;
const keyword = "(?:export )?(?:declare )?(?:abstract )?(?:interface|type|class|function|const)";
const declaration = new RegExp(
  String.raw`^(?:(${comment})\n)?(${keyword} (\w+).*(?:\n[ }\])].*)*)`,
  "gm",
);
const namesFrom = /^(?:import|export)(?: type)? \{([^}]*)\} from "(\.[^"]+)\.js"/gm;

/**
 * Returns the exports of `entry` and all declarations that they refer to, transitively. References
 * to a declaration with the tag `@hidden` are not followed.
 */
export function publicDeclarations(read: Read, entry: string): readonly Declaration[] {
  const text = read(entry);
  const own = Array.from(text.matchAll(/^export declare \w+ (\w+)/gm), ([, name = ""]) => name);
  const passed = Array.from(text.matchAll(/^export(?: type)? \{([^}]*)\}/gm), ([, list = ""]) => {
    return namesIn(list);
  });
  const exported = new Set([...own, ...passed.flat()]);
  const queue = [...exported].flatMap((name) => resolve(read, entry, name) ?? []);
  const found = new Map<string, Declaration>();
  for (const each of queue) {
    if (found.has(each.name)) continue;
    const code = each.code.replaceAll(new RegExp(`${comment}|"[^"]*"`, "g"), "");
    const words = new Set(code.match(/\b[A-Z]\w+/g));
    words.delete(each.name);
    const used = [...words]
      .flatMap((name) => resolve(read, each.file, name) ?? [])
      .filter((other) => !other.comment.includes("@hidden"));
    queue.push(...used);
    const uses = used.map(({ name }) => name);
    found.set(each.name, { ...each, isExported: exported.has(each.name), uses });
  }
  return [...found.values()];
}

function namesIn(list: string): readonly string[] {
  return list
    .split(",")
    .map((name) => name.trim())
    .filter((name) => /^\w+$/.test(name));
}

/**
 * Finds the declaration of a name by following imports. Returns undefined for a type parameter, a
 * global, or an internal class that was imported with "as".
 */
function resolve(read: Read, file: string, name: string): Found | undefined {
  const text = read(file);
  const matches = [...text.matchAll(declaration)].filter((match) => match[3] === name);
  const [first, second] = matches;
  if (first !== undefined) {
    // Each overload keeps its comment.
    const code = matches.map((match) => (second === undefined ? match[2] : match[0])).join("\n");
    return { name, file, code, comment: second === undefined ? (first[1] ?? "") : "" };
  }
  for (const [, list = "", path = ""] of text.matchAll(namesFrom)) {
    if (!namesIn(list).includes(name)) continue;
    return resolve(read, posix.join(posix.dirname(file), `${path}.d.ts`), name);
  }
  return undefined;
}
