/**
 * Ports of 127.0.0.1 for servers that are ended and started again. They are below those that
 * systems give to outgoing connections, and belong to this process as long as it lives: another one
 * that asks here gets others. What tells them apart is a socket with the port in its name.
 */
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";
import type { ListenOptions, Server } from "node:net";

const portMin = 20_000;
const portMax = 32_000;
const TRIES_MAX = 1_000;

export function ownPort(): Promise<number> {
  return ownPortRange(1);
}

/** The first of `count` consecutive ports. */
export async function ownPortRange(count: number): Promise<number> {
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const first = randomInt(portMin, portMax - count + 1);
    const claims = Array.from({ length: count }, (_, n) => claim(first + n));
    if ((await Promise.all(claims)).every(Boolean)) return first;
  }
  throw new Error(`No port from ${portMin} to ${portMax} is free`);
}

async function claim(port: number): Promise<boolean> {
  const name = await listenOn({ path: `\0cronosdb-port-${port}` });
  name?.unref();
  const holder = name && (await listenOn({ host: "127.0.0.1", port }));
  if (holder === undefined) return false;
  holder.close();
  await once(holder, "close");
  return true;
}

/** Undefined when somebody else listens there. */
function listenOn(place: ListenOptions): Promise<Server | undefined> {
  const server = createServer().listen(place);
  return once(server, "listening").then(() => server, () => undefined);
}
