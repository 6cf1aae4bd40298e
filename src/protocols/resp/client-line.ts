/** Formats the line that CLIENT LIST and CLIENT INFO show for a client. */
import type { Client } from "../clients.ts";

/** The default field values, in output order: Redis 7.0's fields, newer fields, then CronosDB's. */
const defaultFields: Readonly<Record<string, string | number>> = {
  fd: 0,
  name: "",
  idle: 0,
  db: 0,
  sub: 0,
  psub: 0,
  ssub: 0,
  multi: -1,
  qbuf: 0,
  "qbuf-free": 0,
  "argv-mem": 0,
  "multi-mem": 0,
  rbs: 0,
  rbp: 0,
  obl: 0,
  oll: 0,
  omem: 0,
  "tot-mem": 0,
  events: "r",
  cmd: "NULL",
  user: "",
  redir: -1,
  resp: 0,
  "lib-name": "",
  "lib-ver": "",
  watch: 0,
  namespace: "",
};

/** Formats a client's line. `isHeld` is true while an exclusive transaction blocks all writes. */
export function formatClientInfo(client: Client, isHeld: boolean): string {
  const { facts, transaction } = client;
  const open = transaction?.endedBy === undefined ? transaction : undefined;
  const consumed = [...client.consumes];
  const groups = consumed.flatMap(({ group }) => (group === undefined ? [] : [group]));
  const first = {
    id: client.id,
    addr: client.remoteAddress,
    laddr: client.localAddress,
    fd: client.id,
    name: facts["name"] ?? "",
    age: seconds(client.ageMs),
    idle: facts["idle"] ?? 0,
    flags: flags(client, isHeld),
  };
  const own = {
    "tx-age": open === undefined ? -1 : seconds(open.ageMs),
    tx: open === undefined ? "none" : open.holdsWrites ? "exclusive" : "open",
    protocol: client.protocol,
    topics: list(consumed.map(({ topic }) => topic)),
    groups: list(groups),
  };
  const namespace = list([String(facts["namespace"] ?? "")]);
  const user = client.userName;
  return line({ ...first, ...defaultFields, user, ...facts, ...first, namespace, ...own });
}

/** Formats the line of an HTTP or gRPC client, for which ACL LOG has only an address and a user. */
export function formatMinimalClientInfo(from: string, user: string): string {
  const addr = /\s/.test(from) ? "" : from;
  const first = { id: 0, addr, laddr: "", fd: 0, name: "", age: 0, idle: 0, flags: "N" };
  return line({ ...first, ...defaultFields, user, protocol: "http/grpc" });
}

function line(fields: Readonly<Record<string, string | number>>): string {
  return Object.entries(fields)
    .map(([name, value]) => `${name}=${value}`)
    .join(" ");
}

function flags(client: Client, isHeld: boolean): string {
  const letters =
    (client.isSubscribed ? "P" : "") +
    (client.isBlocked(isHeld) ? "b" : "") +
    String(client.facts["flags"] ?? "");
  return letters === "" ? "N" : letters;
}

/** Joins names with commas, and percent-encodes characters that would end the field. */
function list(names: readonly string[]): string {
  const shown = [...new Set(names)].map((name) => {
    return name.replaceAll(/[\s,%=]/g, (character) => encodeURIComponent(character));
  });
  return shown.join(",");
}

function seconds(ms: number): number {
  return Math.max(0, Math.floor(ms / 1_000));
}
