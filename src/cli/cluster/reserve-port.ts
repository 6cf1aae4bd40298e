/**
 * Reserves ports on 127.0.0.1 for servers that are stopped and restarted. The ports are below the
 * ephemeral range. A port is reserved by binding the UDP port with the same number, so other
 * processes that use this module skip it until this process exits.
 */
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import type { EventEmitter } from "node:events";
import { createServer } from "node:net";

const host = "127.0.0.1";
const portMin = 20_000;
const portMax = 32_000;
const TRIES_MAX = 1_000;

export function reservePort(): Promise<number> {
  return reservePortRange(1);
}

/** Reserves `count` consecutive ports and returns the first. */
export async function reservePortRange(count: number): Promise<number> {
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const first = randomInt(portMin, portMax - count + 1);
    const claims = Array.from({ length: count }, (_, n) => claim(first + n));
    if ((await Promise.all(claims)).every(Boolean)) return first;
  }
  throw new Error(`No port from ${portMin} to ${portMax} is free`);
}

async function claim(port: number): Promise<boolean> {
  const mark = createSocket("udp4").bind({ address: host, port, exclusive: true }).unref();
  if (!(await isListening(mark))) {
    mark.close();
    return false;
  }
  const probe = createServer().listen({ host, port });
  if (!(await isListening(probe))) return false;
  await once(probe.close(), "close");
  return true;
}

/** Waits for the socket to bind. Returns false if the port is in use. */
function isListening(socket: EventEmitter): Promise<boolean> {
  return once(socket, "listening").then(
    () => true,
    () => false,
  );
}
