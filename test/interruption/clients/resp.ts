/** The forms of a request over RESP. An error reply is definite; a closed connection is not. */
import { closedReply, PipeClient } from "../../support/pipe-client.ts";
import type { DecodedReply } from "../../support/pipe-client.ts";
import type { Case, Outcome, Sending } from "../case.ts";
import type { World } from "../world/world.ts";
import { definiteKind } from "./error-outcome.ts";

type Form = Pick<Case, "protocol" | "prepare" | "canAbort">;

const RETRY_MS = 200;
const TOKEN_QUERIES_MAX = 5;

export async function connectResp(world: World, shard?: number): Promise<PipeClient> {
  const client = new PipeClient(1);
  const socket = await world.connect("resp", shard);
  client.socket
    .on("error", () => {})
    .pipe(socket)
    .pipe(client.socket);
  socket.once("close", () => client.close());
  return client;
}

function isError(answer: DecodedReply): boolean {
  return typeof answer === "string" && /^-\D/.test(answer);
}

function outcomeOf(reply: DecodedReply): Outcome {
  if (reply === closedReply) return { kind: "unknown", reply };
  if (isError(reply)) return { kind: definiteKind(String(reply)), reply };
  return { kind: "done", reply: comparable(reply) };
}

/** The order of a bucket's documents depends on its layout, which a move changes. */
function comparable(reply: DecodedReply): DecodedReply {
  if (!Array.isArray(reply)) return reply;
  // The first item of a batch of documents is the id of its cursor.
  const isBatch = reply.length === 2 && Array.isArray(reply[1]) && !reply[1].some(Array.isArray);
  return isBatch ? reply[1].toSorted() : reply.map(comparable);
}

function form(send: (client: PipeClient, how: Sending, world: World) => Promise<Outcome>): Form {
  return {
    protocol: "resp",
    async prepare(world) {
      const client = await connectResp(world);
      await client.call("PING");
      return (sending) => send(client, sending, world);
    },
  };
}

export function command(words: string | readonly string[]): Form {
  return form(async (client) => outcomeOf(await client.call(words)));
}

/**
 * An array from EXEC means that all commands have run. In Redis, they could only fail if their
 * permissions were revoked before EXEC, and each revocation of this test then denies all of them.
 */
export function multi(commands: readonly string[]): Form {
  return form(async (client) => {
    const reply = (await client.pipeline("MULTI", ...commands, "EXEC")).at(-1);
    const isDenied =
      Array.isArray(reply) && reply.every((each) => String(each).startsWith("-NOPERM"));
    return isDenied ? { kind: "failed", reply } : outcomeOf(reply);
  });
}

export function script(commands: readonly string[]): Form {
  const words = commands.map((each) => each.split(" "));
  const lines = words.map((each) => `redis.call('${each.join("', '")}')`);
  const keys = [...new Set(words.flat().filter((word) => /^\{\w\}/.test(word)))];
  return command(["EVAL", `${lines.join("\n")} return 1`, String(keys.length), ...keys]);
}

/**
 * BEGIN … COMMIT by a client that commits even if commands have failed, which the manual allows.
 * If it loses the connection, it asks for the outcome by its token.
 */
export function transaction(commands: readonly string[]): Form {
  const sent = form(async (client, { aborted, omitted }, world) => {
    const begun = await client.call("BEGIN");
    if (isError(begun)) return { kind: "failed", reply: begun };
    const wanted = commands.map((each, at) => (omitted.includes(at) ? "PING" : each));
    const replies = await Promise.race([client.pipeline(...wanted), aborted]);
    if (replies === undefined) return { kind: "failed", reply: await client.call("ROLLBACK") };
    const failedStatements = replies.flatMap((reply, at) => (isError(reply) ? [at] : []));
    let outcome = outcomeOf(await client.call("COMMIT TOKEN t"));
    for (let count = 0; outcome.kind === "unknown" && count < TOKEN_QUERIES_MAX; count++) {
      await world.stepper.sleep(RETRY_MS);
      const reply = await (await connectResp(world)).call("COMMIT TOKEN t");
      if (/^(?:OK|-NOT_COMMITTED)/.test(String(reply))) outcome = outcomeOf(reply);
    }
    return outcome.kind === "failed" ? outcome : { ...outcome, failedStatements };
  });
  return { ...sent, canAbort: true };
}
