/**
 * Writes the library's API reference, docs/reference/api/, from its type declarations.
 * generate-api.test.ts fails when a page differs from them.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { publicDeclarations } from "./declarations.ts";
import type { Declaration } from "./declarations.ts";
import { isMainModule, projectRoot } from "./source-tree.ts";

/** A declaration is on the first page whose pattern matches its file. */
const pages = [
  { name: "jobs", title: "Jobs and workflows", files: /^jobs\/|(?:jobs|flows)-api|permanent/ },
  { name: "events", title: "Events", files: /\/events\// },
  { name: "keys", title: "Keys, ordered maps and namespaces", files: /\/(?:keys|zmap)\// },
  { name: "documents", title: "Documents", files: /\/documents\/|^bson\// },
  { name: "series", title: "Time series", files: /\/series\/|^influxql\// },
  { name: "client", title: "Remote client", files: /^client\// },
  { name: "database", title: "Database and errors", files: /./ },
] as const;

/** Returns the text of each page, keyed by path. */
export function apiPages(): ReadonlyMap<string, string> {
  const read = (file: string) => readFileSync(join(projectRoot, "dist/types", file), "utf8");
  const all = publicDeclarations(read, "index.d.ts");
  const pageOf = new Map(
    all.map(({ name, file }) => {
      return [name, pages.find(({ files }) => files.test(file))?.name];
    }),
  );
  return new Map(
    pages.map((page) => {
      const link = (name: string): string => {
        const other = pageOf.get(name) === page.name ? "" : `${pageOf.get(name)}.md`;
        return `[${name}](${other}#${name.toLowerCase()})`;
      };
      const own = all.filter(({ name }) => pageOf.get(name) === page.name);
      const others = pages
        .filter((each) => each !== page)
        .map(({ name, title }) => {
          return `[${title}](${name}.md)`;
        });
      const parts = [
        `# API: ${page.title}`,
        "<!-- Generated from the types by tools/generate-api.ts. -->",
        `Other pages: ${others.join(", ")}.`,
        ...own.map((each) => section(each, link)),
      ];
      return [`docs/reference/api/${page.name}.md`, `${parts.join("\n\n")}\n`];
    }),
  );
}

function section(declaration: Declaration, link: (name: string) => string): string {
  const { name, code, comment, isExported, uses } = declaration;
  const text = comment
    .slice("/**".length, -"*/".length)
    .replaceAll(/^ \* ?/gm, "")
    .trim();
  const shown = code.replaceAll(/^(?:export )?(?:declare )?/gm, "").replaceAll("    ", "  ");
  const parts = [
    `## ${name}`,
    text,
    isExported ? "" : "The package does not export this name.",
    `\`\`\`ts\n${shown}\n\`\`\``,
    uses.length === 0 ? "" : `See ${uses.map(link).join(", ")}.`,
  ];
  return parts.filter((part) => part !== "").join("\n\n");
}

if (isMainModule(import.meta.filename)) {
  for (const [path, text] of apiPages()) writeFileSync(join(projectRoot, path), text);
}
