/** Checks the `may` and `commands` fields of GET /session against the permission table. */
import { routes } from "../../src/protocols/http/routes.ts";
import type { PermissionRow } from "./operation.ts";
import type { AccessScope } from "./scopes.ts";
import { requestsOf } from "./requests.ts";
import type { ProtocolRequest } from "./requests.ts";
import type { PermissionsServer } from "./permissions-server.ts";
import { expectedOutcome, users } from "./users.ts";

/** These operations need more permissions on a real task or binding than on a fake id. */
const takeMore = /^(?:(?:pause|resume|stop)(?:Task|Job)|deleteBinding)$/;
/** These operations need fewer permissions with other arguments than their rows use. */
const takeLess = /^(?:runCommand|command (?:bitfield|s?publish|namespace\|\w+))$/;

const operationIds = new Map(routes.map(({ method, path, name }) => [`${method} ${path}`, name]));

interface Told {
  readonly may: readonly string[];
  readonly commands: readonly string[];
}

export async function findSessionMismatches(
  server: PermissionsServer,
  rows: readonly PermissionRow[],
  places: readonly AccessScope[],
): Promise<readonly string[]> {
  const faults: string[] = [];
  const ask = async (user: (typeof users)[number], place: AccessScope): Promise<Told> => {
    const [request] = requestsOf({ http: ["GET /session?namespace={namespace}"] });
    const { text } = await server.ask(request as ProtocolRequest, user, place);
    return JSON.parse(text.slice("200 ".length)) as Told;
  };
  const named = rows.map((row) => ({ ...row, names: requestsOf(row).flatMap(nameOf) }));
  for (const place of new Map(places.map((each) => [each.namespace, each])).values()) {
    const here = places.filter(({ namespace }) => namespace === place.namespace);
    // Only commands that work without a connection are listed. The administrator sees them all.
    const lone = new Set((await ask(users[0] as (typeof users)[number], place)).commands);
    for (const user of users.filter(({ credentials }) => credentials.kind !== "key")) {
      const { may, commands } = await ask(user, place);
      const told = new Set([...may, ...commands.map((name) => `command ${name}`)]);
      const allowed = new Set(
        named.flatMap(({ needs, names }) => {
          return here.some((each) => expectedOutcome(user, needs, each) === "allowed") ? names : [];
        }),
      );
      for (const name of new Set(named.flatMap(({ names }) => names))) {
        if (name.startsWith("command ") && !lone.has(name.slice("command ".length))) continue;
        if (told.has(name) === allowed.has(name)) continue;
        if ((told.has(name) ? takeLess : takeMore).test(name)) continue;
        faults.push(`${user.label} in ${place.namespace}: ${name} is told ${told.has(name)}`);
      }
    }
  }
  return faults;
}

function nameOf({ kind, name }: ProtocolRequest): readonly string[] {
  if (kind === "RESP command") return [`command ${name.toLowerCase().replace(" ", "|")}`];
  const id = kind === "HTTP route" ? operationIds.get(name) : undefined;
  return id === undefined ? [] : [id];
}
