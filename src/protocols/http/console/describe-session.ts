/**
 * Builds the response of /session: the user that a browser is logged in as, and that user's
 * permissions.
 */
import { productVersion } from "../../../base/product-version.ts";
import { accountForHeader } from "../../../engine/auth/request-auth.ts";
import { toBinaryString, fromBinaryString } from "../../../engine/auth/binary.ts";
import { homeNamespace } from "../../../engine/auth/namespace-access.ts";
import { readOnlyAccount } from "../../../engine/auth/read-only.ts";
import type { Account } from "../../../engine/auth/user-store.ts";
import type { HttpBackend, Route } from "../route.ts";
import {
  arraySchema,
  booleanSchema,
  integerSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";
import type { InferSchemaValue } from "../schema.ts";
import { allowedOperations, seriesAccessLevels } from "./permission-checks-by-route.ts";
import type { SeriesAccessLevel } from "./permission-checks-by-route.ts";

const NAMESPACES_MAX = 200;
const NAMESPACES_SCANNED_MAX = 10_000;

export const SessionSchema = objectSchema(
  {
    user: optionalSchema(stringSchema({ description: "Absent if a login is required" })),
    isProtected: booleanSchema({ description: "False: no password is needed" }),
    readOnly: booleanSchema({ description: "Changes are refused, as with --console read-only" }),
    version: stringSchema(),
    node: stringSchema(),
    now: integerSchema({ description: "The server's time, Unix ms" }),
    expiresAt: optionalSchema(
      integerSchema({
        description: "When the session ends; absent without a session",
      }),
    ),
    namespace: stringSchema({ description: "The requested namespace, or else the user's home" }),
    namespaces: arraySchema(stringSchema(), {
      description: "Namespaces that the user may use; at most 200",
    }),
    may: arraySchema(stringSchema(), {
      description:
        "The operationIds that are allowed in the namespace for at least some topic or bucket; " +
        "payloads if those are shown; startTask:cancel and so on for the actions of tasks",
    }),
    commands: arraySchema(stringSchema(), {
      description:
        "Commands that /api/v1/command allows, in lower case, such as get or acl|setuser",
    }),
    series: enumSchema(seriesAccessLevels, {
      description: "The highest privilege in any database",
    }),
  },
  { title: "Session" },
);

export interface SessionUser {
  /** The user's account, or undefined if a login is required. */
  readonly account: Account | undefined;
  readonly namespace?: string | undefined;
  readonly expiresAt?: number | undefined;
  readonly isReadOnly: boolean;
}

export async function describeSession(
  { account: own, namespace = homeNamespace(own?.access), expiresAt, isReadOnly }: SessionUser,
  backend: HttpBackend,
  routes: readonly Route[],
): Promise<InferSchemaValue<typeof SessionSchema>> {
  const { users, clock, node = "" } = backend;
  const account = own && isReadOnly ? readOnlyAccount(own) : own;
  const commands = (account && (await backend.commands?.())?.allowed(account, namespace)) ?? [];
  const series = seriesLevel(own, backend);
  const isKnownToSeries = (own && backend.seriesAccess?.principalOf(own)) !== undefined;
  const hasCommands = commands.length > 0;
  const subject = { account, namespace, series, isReadOnly, isKnownToSeries, hasCommands };
  return {
    ...(own && { user: fromBinaryString(own.name) }),
    isProtected: users !== undefined && accountForHeader(users, undefined) === undefined,
    readOnly: isReadOnly,
    version: productVersion,
    node,
    now: clock.now(),
    ...(expiresAt === undefined ? {} : { expiresAt }),
    namespace,
    namespaces: own === undefined ? [] : usableNamespaces(own, backend),
    may: allowedOperations(subject, routes),
    commands,
    series: isReadOnly && series !== "none" ? readOnlySeriesLevel(own) : series,
  };
}

function seriesLevel(
  account: Account | undefined,
  { seriesAccess }: HttpBackend,
): SeriesAccessLevel {
  const principal = account && seriesAccess?.principalOf(account);
  if (principal === undefined) return "none";
  if (principal.isAdmin) return "admin";
  const granted = grantsOf(account);
  if (granted.includes("WRITE") || granted.includes("ALL PRIVILEGES")) return "write";
  return granted.includes("READ") ? "read" : "none";
}

/**
 * Returns the user's time-series level in read-only mode, which is "none" for a write-only user.
 */
function readOnlySeriesLevel(account: Account | undefined): SeriesAccessLevel {
  const granted = grantsOf(account);
  const reads = granted.includes("READ") || granted.includes("ALL PRIVILEGES");
  const { isAdministrator = false, state } = account?.access ?? {};
  const isAdmin = isAdministrator || state?.series?.isAdmin === true;
  return reads || isAdmin || !granted.includes("WRITE") ? "read" : "none";
}

function grantsOf(account: Account | undefined): readonly string[] {
  return Object.values(account?.access.state.series?.databases ?? {});
}

function usableNamespaces({ access }: Account, { namespaces }: HttpBackend): readonly string[] {
  const home = homeNamespace(access);
  const usable = new Set(access.mayUseNamespace(toBinaryString(home)) ? [home] : []);
  let looked = 0;
  for (const name of namespaces?.() ?? []) {
    if (usable.size === NAMESPACES_MAX || ++looked > NAMESPACES_SCANNED_MAX) break;
    if (access.mayUseNamespace(toBinaryString(name))) usable.add(name);
  }
  return [...usable].sort();
}
