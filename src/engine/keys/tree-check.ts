/**
 * Checks a user's permissions on all descendants of a namespace. A large tree is checked in time
 * slices on a snapshot. The operation that changes the tree then checks only the namespaces that were
 * created since, so it decides as if it had checked the whole tree itself.
 */
import { tryOrUndefined } from "../../base/or-undefined.ts";
import type { Steps } from "../../base/steps.ts";
import { descendantNamespacePaths } from "../../models/namespaces/namespaces.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { UserPermissions } from "../auth/access.ts";
import type { ListDescendantNamespaces } from "../auth/namespace-access.ts";
import { executeReadInSlices } from "./execute-read.ts";
import type { SlicedReadDependencies } from "./execute-read.ts";

/** A larger tree is checked in slices. */
const TREE_CHECK_STEP = 256;
/** After this many outdated checks, the operation checks the whole tree itself. */
const ATTEMPTS_MAX = 3;
const ADDITIONS_KEPT = 1_000;

/** The permission check of one call. */
export interface TreeGuard {
  /** Throws if the call is not allowed. It may be given the descendants in several parts. */
  check(namesBelow: ListDescendantNamespaces): void;
  /** The user's current permissions, which are a new object after every change. */
  permissions(): UserPermissions | undefined;
}

interface Addition {
  readonly path: string;
  /** Whether the namespace was moved to this path, and so may have descendants. */
  readonly isTree: boolean;
}

/** Remembers the latest paths at which namespaces have appeared. */
export class NamespaceAdditions {
  #recent: Addition[] = [];
  #position = 0;

  get position(): number {
    return this.#position;
  }

  add(addition: Addition): void {
    this.#position++;
    if (this.#recent.push(addition) === 2 * ADDITIONS_KEPT) this.#recent.splice(0, ADDITIONS_KEPT);
  }

  /** Must be called when the tree has changed in an unknown way. */
  reset(): void {
    this.#position++;
    this.#recent = [];
  }

  /** Returns the descendants that `path` has gained since `position`, or undefined if unknown. */
  below(path: string, position: number): string[] | undefined {
    const start = this.#recent.length - (this.#position - position);
    if (start < 0) return undefined;
    const names: string[] = [];
    for (const added of this.#recent.slice(start)) {
      const isBelow = added.path.startsWith(`${path}.`);
      if (added.isTree && (isBelow || `${path}.`.startsWith(`${added.path}.`))) return undefined;
      if (!isBelow) continue;
      // Its missing parents were created with it.
      for (let name = added.path; name !== path; name = name.slice(0, name.lastIndexOf(".")))
        names.push(name);
    }
    return names;
  }
}

export interface TreeCheckDependencies extends SlicedReadDependencies {
  readonly additions: NamespaceAdditions;
}

/** The state for which the whole tree was allowed. */
interface Checked {
  readonly permissions: UserPermissions | undefined;
  readonly position: number;
}

export class TreeCheck {
  readonly #deps: TreeCheckDependencies;
  readonly #path: string;
  readonly #guard: TreeGuard;
  #checked: Checked | undefined;

  constructor(deps: TreeCheckDependencies, path: string, guard: TreeGuard) {
    this.#deps = deps;
    this.#path = path;
    this.#guard = guard;
  }

  /** Returns undefined if finish() is short already. Rejects if the call is not allowed. */
  prepare(): Promise<void> | undefined {
    if (this.#guard.permissions()?.isUnrestricted !== false) return undefined;
    return this.#unchecked() === undefined && this.#isLarge() ? this.#checkInSlices() : undefined;
  }

  /** Throws if the call is not allowed. Each operation of the call must begin with this. */
  finish(view: ReadView): void {
    const unchecked = this.#unchecked();
    this.#guard.check((path) => unchecked ?? descendantNamespacePaths(view, path));
    this.#checked = this.#state();
  }

  async #checkInSlices(): Promise<void> {
    for (let left = ATTEMPTS_MAX; left > 0 && this.#unchecked() === undefined; left--)
      this.#checked = await executeReadInSlices(this.#deps, (view) => this.#walk(view));
  }

  *#walk(view: ReadView): Steps<Checked> {
    const state = this.#state();
    const names: string[] = [];
    for (const name of descendantNamespacePaths(view, this.#path)) {
      if (names.push(name) < TREE_CHECK_STEP) continue;
      if (!this.#checkPart(names.splice(0))) return state;
      yield;
    }
    this.#checkPart(names);
    return state;
  }

  /** Returns false if the names were not needed, because one pattern allows the whole tree. */
  #checkPart(names: readonly string[]): boolean {
    let areRead = false;
    this.#guard.check(function* () {
      areRead = true;
      yield* names;
    });
    return areRead;
  }

  /** Returns the descendants that are not checked yet, or undefined if that may be all of them. */
  #unchecked(): readonly string[] | undefined {
    const checked = this.#checked;
    if (checked === undefined || checked.permissions !== this.#guard.permissions())
      return undefined;
    return this.#deps.additions.below(this.#path, checked.position);
  }

  #state(): Checked {
    return { permissions: this.#guard.permissions(), position: this.#deps.additions.position };
  }

  /** An invalid path is not large: the operation reports its error. */
  #isLarge(): boolean {
    const names = descendantNamespacePaths(this.#deps.shard.tip, this.#path);
    return tryOrUndefined(() => [...firstDescendants(names)].length) === TREE_CHECK_STEP;
  }
}

/** Yields as many names as one step checks. */
export function* firstDescendants(names: Iterable<string>): Iterable<string> {
  let count = 0;
  for (const name of names) {
    yield name;
    if (++count === TREE_CHECK_STEP) return;
  }
}
