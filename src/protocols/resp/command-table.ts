/**
 * Looks up commands by name, case-insensitively.
 *
 * A lookup hashes the received bytes of the name, without creating a string.
 */
import { assert } from "../../base/assert.ts";
import { pushToMapList } from "../../base/maps.ts";
import type { CommandLookup, CommandSpec } from "./command.ts";

/** Clears the bit that distinguishes lower case from upper case. */
const CAPITAL_MASK = 0xdf;

export class CommandTable implements CommandLookup {
  readonly #specs: CommandSpec[] = [];
  readonly #byHash = new Map<number, Entry[]>();

  /** Builds the table from lists of commands. Command names must be unique. */
  constructor(families: readonly (readonly CommandSpec[])[]) {
    for (const spec of families.flat()) this.#add(spec);
  }

  /** All commands, in the order they were given. */
  get all(): Iterable<CommandSpec> {
    return this.#specs;
  }

  /** The number of names, aliases included. */
  get size(): number {
    return this.#specs.flatMap(expandCommandAlias).length;
  }

  find(name: Buffer): CommandSpec | undefined {
    const entries = this.#byHash.get(hashOf(name));
    if (entries === undefined) return undefined;
    for (const { bytes, spec } of entries) if (sameName(name, bytes)) return spec;
    return undefined;
  }

  #add(spec: CommandSpec): void {
    this.#specs.push(spec);
    for (const name of spec.alias === undefined ? [spec.name] : [spec.name, spec.alias]) {
      const bytes = Buffer.from(name.toUpperCase());
      assert(this.find(bytes) === undefined, "Commands must have different names");
      pushToMapList(this.#byHash, hashOf(bytes), { bytes, spec });
    }
  }
}

/**
 * Returns the command and, if it has an alias, a copy under that name. Command listings use this.
 */
export function expandCommandAlias(spec: CommandSpec): readonly CommandSpec[] {
  return spec.alias === undefined ? [spec] : [spec, { ...spec, name: spec.alias }];
}

interface Entry {
  readonly bytes: Buffer;
  readonly spec: CommandSpec;
}

function hashOf(name: Buffer): number {
  let hash = name.length;
  for (let at = 0; at < name.length; at++) {
    hash = (Math.imul(hash, 31) + ((name[at] as number) & CAPITAL_MASK)) | 0;
  }
  return hash;
}

/** Whether `name` equals the upper-case name `capitals`, ignoring case. */
function sameName(name: Buffer, capitals: Buffer): boolean {
  if (name.length !== capitals.length) return false;
  for (let at = 0; at < name.length; at++) {
    const byte = name[at] as number;
    const capital = byte >= 0x61 && byte <= 0x7a ? byte & CAPITAL_MASK : byte;
    if (capital !== capitals[at]) return false;
  }
  return true;
}
