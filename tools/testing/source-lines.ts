/**
 * Translates positions in stack traces from compiled files to their sources. Tests run without
 * --enable-source-maps, which reads and parses the map of every module that a process loads.
 */
import { existsSync, readFileSync } from "node:fs";
import { SourceMap } from "node:module";
import { dirname, relative, resolve } from "node:path";
import { projectRoot } from "../source-tree.ts";

const position = /(?:file:\/\/)?(\/[^\s()"]+\.c?js):(\d+):(\d+)/g;
const maps = new Map<string, SourceMap | undefined>();

export function withSourceLines(text: string): string {
  return text.replaceAll(position, (found, ...[path, line, column]: string[]) => {
    const origin = mapOf(String(path))?.findOrigin(Number(line), Number(column));
    if (origin === undefined || !("fileName" in origin)) return found;
    const source = relative(projectRoot, resolve(dirname(String(path)), origin.fileName));
    return `${source}:${origin.lineNumber}:${origin.columnNumber}`;
  });
}

function mapOf(path: string): SourceMap | undefined {
  if (!maps.has(path) && path.startsWith(projectRoot) && existsSync(`${path}.map`)) {
    maps.set(path, new SourceMap(JSON.parse(readFileSync(`${path}.map`, "utf8"))));
  }
  return maps.get(path);
}
