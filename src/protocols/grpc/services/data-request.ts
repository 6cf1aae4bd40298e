/** Parses a request of DataService and checks the caller's permissions. */
import { isBytes } from "../../../base/any-realm.ts";
import { CronosError } from "../../../base/errors.ts";
import { requireAccess } from "../../../engine/auth/request-auth.ts";
import { binary } from "../../../engine/auth/binary.ts";
import type { KeyRange } from "../../../engine/auth/key-range.ts";
import { keyUses } from "../../../engine/auth/key-use.ts";
import { homeNamespace, namespaceNeeds } from "../../../engine/auth/namespace-access.ts";
import type { NamesBelow } from "../../../engine/auth/namespace-access.ts";
import type { Account } from "../../../engine/auth/users.ts";
import { dataOperations } from "./data-operations.ts";
import type { DataOperation } from "./data-operation.ts";
import type { DataValue } from "../messages/data-values.ts";

/** The caller of a request, and the tree of namespaces. */
export interface DataWish {
  readonly values: readonly DataValue[];
  readonly namespace: string;
  readonly namesBelow?: NamesBelow | undefined;
}

/** Throws PERMISSION_DENIED if the account may not run the operation. */
export function checkData(
  account: Account | undefined,
  operation: DataOperation,
  wish: DataWish,
): void {
  if (account === undefined || account.access.isUnrestricted) return;
  const { command, categories } = operation;
  const { values } = wish;
  const writes = categories.includes("write");
  const getsOld = command === "set" && isGiven(values[2], "get");
  requireAccess(account, {
    command,
    categories,
    keys: [],
    uses: keyUses({ name: command, writes, getsOld }, keysIn(operation, values)),
    ranges: operation.keys === "range" ? [rangeIn(values[0])] : [],
    reads: !writes,
    writes,
    channels: [],
    arePatterns: false,
    ...namespacesIn(operation, wish),
  });
}

function keysIn({ keys }: DataOperation, values: readonly DataValue[]): readonly string[] {
  if (keys === "all") return values.map(binaryOf);
  return keys === "first" ? values.slice(0, 1).map(binaryOf) : [];
}

function rangeIn(options: DataValue): KeyRange {
  const at = (name: string): string | undefined => {
    const end = optionIn(options, name);
    return end === undefined ? undefined : binaryOf(end);
  };
  return { begin: at("begin"), end: at("end") };
}

function isGiven(options: DataValue, name: string): boolean {
  return optionIn(options, name) === true;
}

function optionIn(options: DataValue, name: string): DataValue {
  if (typeof options !== "object" || !Object.hasOwn(options, name)) return undefined;
  return Reflect.get(options, name) as DataValue;
}

function namespacesIn(
  { command, namespaces }: DataOperation,
  { values, namespace, namesBelow = () => [] }: DataWish,
): ReturnType<typeof namespaceNeeds> {
  if (namespaces === "the request's") return { namespaces: [binary(namespace)] };
  const paths = values.filter((value) => typeof value === "string");
  return namespaceNeeds(command.slice("namespace|".length), paths, namesBelow);
}

function binaryOf(value: DataValue): string {
  if (isBytes(value)) return Buffer.from(value).toString("latin1");
  return binary(String(value ?? ""));
}

/** Throws INVALID_ARGUMENT for an unknown name. */
export function findOperation(name: string): DataOperation {
  const operation = dataOperations.get(name);
  if (operation !== undefined) return operation;
  throw new CronosError("INVALID_ARGUMENT", `Call ${JSON.stringify(name)}: no such operation`);
}

/** The full name of the namespace of a request: by default the caller's home. */
export function namespaceOf(
  { namespace }: { readonly namespace: string },
  account: Account | undefined,
): string {
  return namespace === "" ? homeNamespace(account?.access) : namespace;
}
