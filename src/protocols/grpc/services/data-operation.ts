/** What an operation of DataService is, and what it works on. */
import type { Access } from "../../../engine/auth/access.ts";
import type { NamesBelow } from "../../../engine/auth/namespace-access.ts";
import type { DocumentSource } from "../../../engine/documents/library/document-source.ts";
import type { NamespacesApi } from "../../../engine/keys/namespaces-api.ts";
import type { Namespace } from "../../../engine/library/database-api.ts";
import type { DataArguments } from "../messages/data-arguments.ts";
import type { DataValue } from "../messages/data-values.ts";

/** Throws PERMISSION_DENIED, given the namespaces that there are below others. */
export type CheckBelow = (namesBelow: NamesBelow) => void;

/** What the operations work on. */
export interface DataDatabase {
  namespace(name: string): Pick<Namespace, "keys" | "zmap">;
  documentsIn(namespace: string): DocumentSource;
  readonly namespaces?: NamespacesApi;
  /** The same for a caller whose permissions `check` verifies in each operation. */
  namespacesFor?(check: CheckBelow): NamespacesApi;
}

/** The namespace of an operation, and its caller. */
export interface DataScope {
  readonly database: DataDatabase;
  readonly namespace: string;
  /** Absent: the caller has all permissions. */
  readonly access?: Access | undefined;
  /** Whether what the operation does to namespaces is allowed. */
  readonly check?: CheckBelow;
}

export interface DataOperation {
  /** "get", "namespace|create". */
  readonly command: string;
  /** Access categories of the command. */
  readonly categories: readonly string[];
  /** Which arguments are keys; a range is in the options that come first. */
  readonly keys: "first" | "all" | "none" | "range";
  /** Which arguments are names of namespaces. */
  readonly namespaces: "the request's" | "all";
  run(scope: DataScope, args: DataArguments): Promise<DataValue | void>;
}
