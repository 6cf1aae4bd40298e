/**
 * Sends the requests of the permission table as each user in each scope, and checks the outcomes.
 */
import type { AccessAttempt } from "./access-result.ts";
import { permissionRequirements } from "./requirements.ts";
import type { PermissionRow } from "./operation.ts";
import { accessScopes as allPlaces } from "./scopes.ts";
import type { AccessScope } from "./scopes.ts";
import { requestsOf } from "./requests.ts";
import type { ProtocolRequest } from "./requests.ts";
import type { PermissionsServer } from "./permissions-server.ts";
import { expectedOutcome, users } from "./users.ts";
import type { AccessOutcome, TestUser } from "./users.ts";

/** The requests that one user sends in one scope, and their expected outcome. */
export interface PermissionTrial {
  readonly row: PermissionRow;
  readonly requests: readonly ProtocolRequest[];
  readonly user: TestUser;
  readonly place: AccessScope;
  readonly wanted: AccessOutcome;
}

/** Returns the trials of a row for every user, in each scope that can affect the outcome. */
export function trialsOf(
  row: PermissionRow,
  places: readonly AccessScope[],
): readonly PermissionTrial[] {
  const { namespace, channel, key } = permissionRequirements[row.needs];
  const isAnywhere = namespace === undefined && channel === undefined && key === undefined;
  const requests = requestsOf(row);
  return users.flatMap((user) => {
    const trials = places.map((place) => {
      return { row, requests, user, place, wanted: expectedOutcome(user, row.needs, place) };
    });
    if (isAnywhere || trials[0]?.wanted === "unknown user") return trials.slice(-1);
    // If a user is refused everywhere, test only the most permissive scope of each namespace.
    const isRefused = trials.every(({ wanted }) => wanted === "refused");
    return isRefused ? [...trials.slice(0, 1), ...trials.slice(-1)] : trials;
  });
}

/** Sends the requests of all users at the same time; returns unexpected outcomes. */
export async function runTrials(
  server: PermissionsServer,
  trials: readonly PermissionTrial[],
): Promise<readonly string[]> {
  const faults = await Promise.all(
    trials.map(async (trial, at) => {
      const found: string[] = [];
      for (const [index, request] of trial.requests.entries()) {
        // An allowed request may settle its delivery, so it needs a new one.
        const isSpent = trial.wanted === "allowed" && usesDelivery(request);
        const place = isSpent
          ? await server.deliver(
              trial.place,
              `due-${trial.row.does.replaceAll(" ", "-")}-${at}-${index}`,
            )
          : trial.place;
        const answer = await server.ask(request, trial.user, place);
        const fault = faultIn(trial, answer);
        if (fault !== undefined) found.push(fault);
      }
      return found;
    }),
  );
  return faults.flat();
}

function faultIn(trial: PermissionTrial, answer: AccessAttempt): string | undefined {
  const { row, user, place, wanted } = trial;
  const outcome = leaksTopics(trial, answer) ? "told of other topics" : answer.outcome;
  if (outcome === wanted) return undefined;
  const said = `${answer.request} → ${answer.text}`.slice(0, 300);
  const where = `${user.label} in ${place.namespace}`;
  return `${where}: ${outcome}, not ${wanted} (needs ${row.needs}): ${said}`;
}

function usesDelivery(request: ProtocolRequest): boolean {
  const isOfKeys = request.kind === "operation of DataService";
  return !isOfKeys && JSON.stringify(request).includes("{deliveryId}");
}

/** Reports whether the response lists a topic that the user may not read. */
function leaksTopics(
  { row, user, place }: PermissionTrial,
  { outcome, text }: AccessAttempt,
): boolean {
  if (outcome !== "allowed" || permissionRequirements[row.needs].isOfReadableTopics !== true)
    return false;
  // A not-found error only echoes the topic from the request.
  if (/^(?:404|NOT_FOUND)/.test(text)) return false;
  return allPlaces.some((other) => {
    const mayRead = expectedOutcome(user, "@event @read, reads the topic", other) === "allowed";
    const isHere = other.namespace === place.namespace;
    return isHere && !mayRead && text.includes(`"topic":"${other.names["topic"]}"`);
  });
}
