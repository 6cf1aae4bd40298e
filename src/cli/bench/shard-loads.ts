/** The loads of `cronosdb bench shards`. Each resolves with a figure per second. */
import { performance } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { CronosError } from "../../base/errors.ts";
import { RespError, RespLink } from "../transfer/resp-link.ts";
import type { RespCommand } from "../transfer/resp-link.ts";
import { benchOptions } from "./bench-options.ts";
import { isClean } from "./bench-result.ts";
import type { Addresses } from "./own-server.ts";
import { runBench } from "./run-bench.ts";

const CONNECTIONS = 12;
const KEYS = 10_000;
const VALUE = "x".repeat(64);
const DEPTH = 64;
const TRANSACTION_CLIENTS = 48;
const HOSTS = 100;
const FIELDS = Array.from({ length: 10 }, (_, at) => `usage_${at}`);
/** Points of each host in a body, 10 s apart; and the bodies of the 12 hours that are queried. */
const BODY_POINTS = 48;
const QUERIED_BODIES = 90;
const BEGIN_S = Date.UTC(2024, 0, 1) / 1_000;

export type Load = (server: Addresses, ms: number) => Promise<number>;

export const sets: Load = (server, ms) => {
  const pipeline = () => Array.from({ length: DEPTH }, () => ["SET", anyKey(), VALUE]);
  return commands(server, { ms, clients: CONNECTIONS, pipeline });
};

/** The keys are on two shards if there are several. */
export const transactions: Load = (server, ms) => {
  const pipeline = () => [["MSET", `{a}${anyKey()}`, VALUE, `{b}${anyKey()}`, VALUE]];
  return commands(server, { ms, clients: TRANSACTION_CLIENTS, pipeline });
};

/** Of the second half: before that, the topics get their shards. */
export const events: Load = async (server, ms) => {
  const address = server.grpc;
  const load = { topics: 12, publishers: 48, connections: CONNECTIONS, subscribers: 0 };
  const times = { delayMs: 3_600_000, durationMs: 2 * ms };
  let half = { stored: 0, elapsedMs: 0 };
  const running = runBench(benchOptions("harness", { address, ...load, ...times }), {
    progress: (progress) => void (progress.elapsedMs <= ms && (half = progress)),
  });
  const [result] = await Promise.all([running, spreadTopics(server, load.topics, running)]);
  if (!isClean(result)) throw new CronosError("UNAVAILABLE", "The server has refused events");
  const { published } = result;
  return ((published.events - half.stored) * 1_000) / (published.ms - half.elapsedMs);
};

export const values: Load = async (server, ms) => {
  await post(server, "/query?q=CREATE DATABASE written");
  let bodies = 0;
  const write = async (): Promise<number> => {
    await post(server, "/write?db=written&precision=s", bodyOf(bodies++));
    return BODY_POINTS * HOSTS * FIELDS.length;
  };
  return perSecond(
    ms,
    Array.from({ length: CONNECTIONS }, () => write),
  );
};

/** As double-groupby-all of TSBS: the mean of all fields by hour and host. */
export const queries: Load = async (server, ms) => {
  await post(server, "/query?q=CREATE DATABASE asked");
  for (let body = 0; body < QUERIED_BODIES; body++) {
    await post(server, "/write?db=asked&precision=s", bodyOf(body));
  }
  const [means, end] = [FIELDS.map((name) => `mean(${name})`), QUERIED_BODIES * BODY_POINTS * 10];
  const range = `time >= ${BEGIN_S}s AND time < ${BEGIN_S + end}s`;
  const text = `SELECT ${means.join()} FROM cpu WHERE ${range} GROUP BY time(1h), host`;
  const path = `/query?db=asked&q=${encodeURIComponent(text)}`;
  const ask = () => post(server, path).then(() => 1);
  return perSecond(ms, [ask, ask, ask, ask]);
};

/** Once there are so many, unless their load has ended. By itself a server takes longer. */
export async function spreadTopics(
  server: Pick<Addresses, "http">,
  count: number,
  load: Promise<unknown>,
): Promise<void> {
  const state = { isOver: false };
  const read = async <Answer>(name: string): Promise<Answer> => {
    return (await fetch(`http://${server.http}/api/v1/${name}`)).json() as Promise<Answer>;
  };
  void Promise.allSettled([load]).then(() => (state.isOver = true));
  const { shards = [] } = await read<{ shards?: unknown[] }>("shards");
  while (shards.length > 1 && !state.isOver) {
    const { topics } = await read<{ topics: { topic: string }[] }>("topics");
    if (topics.length < count) await sleep(20);
    else {
      const headers = { "content-type": "application/json" };
      for (const [at, { topic }] of topics.entries()) {
        const body = JSON.stringify({ topic, shard: at % shards.length });
        await fetch(`http://${server.http}/api/v1/shards/move`, { method: "POST", headers, body });
      }
      return;
    }
  }
}

async function commands(
  { resp }: Addresses,
  load: { readonly ms: number; readonly clients: number; pipeline(): RespCommand[] },
): Promise<number> {
  const { hostname: host, port } = new URL(`redis://${resp}`);
  const links: RespLink[] = [];
  try {
    while (links.length < load.clients)
      links.push(await RespLink.open({ host, port: Number(port) }));
    const loops = links.map((link) => async (): Promise<number> => {
      const replies = await link.run(load.pipeline());
      const refused = replies.find((reply) => reply instanceof RespError);
      if (refused !== undefined) throw link.refusal(refused);
      return replies.length;
    });
    return await perSecond(load.ms, loops);
  } finally {
    for (const link of links) link.close();
  }
}

/** Each loop resolves with how much it has done. A first round lets the code be compiled. */
async function perSecond(ms: number, loops: readonly (() => Promise<number>)[]): Promise<number> {
  const round = async (roundMs: number): Promise<number> => {
    let done = 0;
    const began = performance.now();
    const running = loops.map(async (loop) => {
      do {
        const count = await loop();
        done += count;
      } while (performance.now() - began < roundMs);
    });
    await Promise.all(running);
    return (done * 1_000) / (performance.now() - began);
  };
  await round(ms / 2);
  return round(ms);
}

async function post({ http }: Addresses, path: string, body = ""): Promise<void> {
  const answer = await fetch(`http://${http}${path}`, { method: "POST", body });
  const text = await answer.text();
  if (answer.ok && !text.includes('"error"')) return;
  throw new CronosError(
    "UNAVAILABLE",
    `The server answers ${answer.status}: ${text.slice(0, 300)}`,
  );
}

function anyKey(): string {
  return `key:${Math.floor(Math.random() * KEYS)}`;
}

/** Made once, so that this process needs little of the machine. */
const fieldTexts = Array.from({ length: HOSTS + BODY_POINTS }, (_, n) => {
  return FIELDS.map((name, at) => `${name}=${(n * 7 + at * 13) % 100}i`).join();
});

function bodyOf(number: number): string {
  let body = "";
  for (let point = 0; point < BODY_POINTS; point++) {
    const time = ` ${BEGIN_S + 10 * (number * BODY_POINTS + point)}\n`;
    for (let host = 0; host < HOSTS; host++) {
      body += `cpu,host=host_${host} ${fieldTexts[host + point]}${time}`;
    }
  }
  return body;
}
