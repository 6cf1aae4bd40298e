/**
 * Writes points in an interactive transaction. Their lines are parsed and stored at commit. Small
 * writes to a database are joined there, because each body costs as much as dozens of points.
 */
import { must } from "../../base/assert.ts";
import { isCronosError } from "../../base/errors.ts";
import { asciiCodes, endOfLine } from "../../models/series/lines/line-scan.ts";
import { normalizeEncodingAndNewlines } from "../../models/series/lines/normalize-lines.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { Session } from "../sessions/session.ts";
import type { SeriesWriteService, LineWriteRequest } from "../series/results/write-service.ts";
import { throwIfPointsRejected } from "../series/statements/series-api.ts";

/** The approximate memory overhead of a queued write, excluding its lines. */
const WRITE_BYTES = 256;
const JOINED_BODY_BYTES_MAX = 16 * 1024;
const GROUP_BODIES_MAX = 500;
const newline = Buffer.from("\n");
/** endOfLine() ignores a backslash in the last two bytes. */
const padding = Buffer.from("\n\n\n");

interface WriteGroup {
  readonly options: string;
  readonly bodies: Buffer[];
  readonly write: ReturnType<SeriesWriteService["prepare"]>;
}

/** Only a database's newest group may grow, because the order of its writes matters. */
const openGroups = new WeakMap<Transaction, Map<string, WriteGroup>>();

export function writeSeriesAtCommit(
  session: Session,
  series: SeriesWriteService,
  request: LineWriteRequest,
): void {
  const transaction = must(session.transaction);
  const { database, lines, ...rest } = request;
  const write = series.prepare(request);
  const body = normalizeEncodingAndNewlines(lines);
  const options = JSON.stringify(rest);
  const open = openGroups.get(transaction) ?? new Map<string, WriteGroup>();
  const mayJoin = body.length <= JOINED_BODY_BYTES_MAX && endsOutsideOfLine(body);
  const last = mayJoin ? open.get(database) : undefined;
  const group: WriteGroup = last?.options === options ? last : { options, bodies: [], write };
  // Each write has a callback, which counts toward the transaction's size.
  const atCommit = group === last ? () => {} : (tx: Transaction) => writeGroup(tx, group);
  transaction.atCommit(atCommit, WRITE_BYTES + lines.length);
  if (group.bodies.push(body) < GROUP_BODIES_MAX && mayJoin) open.set(database, group);
  else open.delete(database);
  openGroups.set(transaction, open);
  transaction.onUndone(() => {
    group.bodies.pop();
    open.delete(database);
  });
}

/** Returns false if an open quote or a backslash would make the next body a part of the last line. */
function endsOutsideOfLine(body: Buffer): boolean {
  if (!body.includes(asciiCodes.quote) && !body.includes(asciiCodes.backslash)) return true;
  const padded = Buffer.concat([body, padding]);
  let end = -1;
  while (end < body.length) end = endOfLine(padded, end + 1, padded.length);
  return end === body.length;
}

function writeGroup(tx: Transaction, { bodies, write }: WriteGroup): void {
  if (bodies.length > 1) {
    const joined = Buffer.concat(bodies.flatMap((body) => [body, newline]));
    try {
      return tx.savepoint(() => throwIfPointsRejected(write(tx, joined)));
    } catch (error) {
      // The message and the counts must be those of the first call that is rejected.
      if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
    }
  }
  for (const body of bodies) throwIfPointsRejected(write(tx, body));
}
