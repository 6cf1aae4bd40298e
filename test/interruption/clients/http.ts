/** A request over HTTP, on a connection that has been used before. */
import { Agent, request as openRequest } from "node:http";
import type { IncomingMessage } from "node:http";
import { text as readText } from "node:stream/consumers";
import type { Case, Outcome } from "../case.ts";
import { errorOutcome } from "./error-outcome.ts";

interface Body {
  readonly error?: string | { readonly code: string; readonly message: string };
  readonly errors?: readonly { readonly code: string; readonly message: string }[];
  readonly inserted?: number;
  readonly published?: number;
}

/** `line` is the method and the path. A body that is a string is sent as lines. */
export function request(line: string, body?: object | string): Pick<Case, "protocol" | "prepare"> {
  return {
    protocol: "http",
    async prepare(world) {
      const socket = await world.connect("http");
      const agent = new Agent({ keepAlive: true });
      agent.createConnection = () => socket;
      // This also opens the connection over which a front forwards requests to shard 0.
      await exchange(agent, "GET /api/v1/buckets");
      return () => {
        return exchange(agent, line, body).then(outcomeOf, (error: unknown) => {
          return { kind: "unknown", reply: String(error) };
        });
      };
    },
  };
}

async function exchange(agent: Agent, line: string, body?: object | string) {
  const [method, path] = line.split(" ");
  const type = typeof body === "string" ? "application/x-ndjson" : "application/json";
  const headers = body === undefined ? {} : { "content-type": type };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const sent = openRequest({ agent, method, path, headers }, resolve).on("error", reject);
    sent.end(typeof body === "object" ? JSON.stringify(body) : body);
  });
  return { status: Number(response.statusCode), text: await readText(response) };
}

function outcomeOf({ status, text }: { status: number; text: string }): Outcome {
  const { error, errors = [], inserted, published } = JSON.parse(text || "{}") as Body;
  if (error !== undefined || status >= 400) {
    return errorOutcome(typeof error === "object" ? error : { message: text });
  }
  const stored = inserted ?? published ?? 0;
  if (errors.length === 0) return { kind: "done", reply: { status, stored } };
  const unknown = errors.map(errorOutcome).find(({ kind }) => kind === "unknown");
  return unknown ?? { kind: "partial", reply: errors, stored };
}
