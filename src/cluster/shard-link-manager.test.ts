import assert from "node:assert/strict";
import { test } from "node:test";
import { toCronosError } from "../base/errors.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { SimulatedNetwork } from "../ports/simulated-network.ts";
import { PREPARATION_SILENCE_MS_MAX } from "./link-preparation.ts";
import type { PreparingLink } from "./link-preparation.ts";
import { ShardLink } from "./shard-link.ts";
import { ShardLinkManager, SHARD_RESTART_WAIT_MS_MAX } from "./shard-link-manager.ts";

function processes() {
  const clock = new SimulatedClock();
  const network = new SimulatedNetwork({ clock, random: new SeededRandom(1), delayMsMax: 0 });
  const start = async (own: number, preparation?: ShardLinkManager["preparation"]) => {
    const host = network.host();
    const time = { now: 0, notBefore: () => {} };
    const parts = { network: host, addressOf: String, clock, time, onFault: assert.ifError };
    const links = new ShardLinkManager({ own, ...parts });
    links.preparation = preparation;
    const service = links.offer<{ who(): string }>("test", {
      who: (from) => `${from} asks ${own}`,
    });
    await links.listen();
    if (own === 1) links.dial(0);
    return { host, links, service };
  };
  return { clock, network, start };
}

test("ShardLinkManager serves local calls at once, and dials until the other process listens", async () => {
  const { clock, start } = processes();
  const second = await start(1);
  assert.equal(await second.service.call(1, "who"), "1 asks 1");
  await assert.rejects(second.service.call(0, "who"), { details: { shard: 0, wasRun: false } });
  const first = await start(0);
  await clock.advance(100);
  assert.equal(await first.service.call(1, "who"), "0 asks 1");
  const before = first.links.linkToken(1);
  first.host.cut();
  await clock.advance(100);
  assert.deepEqual([first.links.others, first.links.linkToken(1) === before], [[1], false]);
});

test("requests wait for a restarting process, up to a timeout", async () => {
  const { clock, start } = processes();
  const first = await start(0);
  const second = await start(1);
  await clock.advance(100);
  assert.equal(first.links.whenUp(1), undefined);
  second.host.die();
  await clock.advance(SHARD_RESTART_WAIT_MS_MAX - 1);
  const waiting = first.links.whenUp(1);
  assert.ok(waiting !== undefined);
  await clock.advance(2);
  await waiting;
  assert.deepEqual([first.links.whenUp(1), first.links.linkToken(1)], [undefined, undefined]);
});

test("a process has its capabilities before it links, and from the first moment of its link", async () => {
  const { clock, start } = processes();
  const { links } = await start(0);
  const ask = () => links.shardSupports(1, "topicRouting") && links.supports("homeShards");
  const answers = [ask()];
  links.onUp(() => answers.push(ask()));
  await start(1);
  await clock.advance(100);
  assert.deepEqual(answers, [true, true]);
});

test("a linked process that announces nothing lacks what is newer than 0.2.0", async () => {
  const { clock, network, start } = processes();
  const { links } = await start(0);
  const connecting = network.host().connect("0");
  await clock.advance(100);
  const old = new ShardLink(await connecting, {
    clock,
    time: { now: 0, notBefore: () => {} },
    serve: () => {},
    describe: toCronosError,
    failed: assert.ifError,
    closed: () => {},
  });
  old.notify("hello", [1]);
  await clock.advance(100);
  assert.ok(links.supports("collectionCommands") && links.supports("topicRouting"));
  assert.throws(() => links.requireSupport("homeShards", "move"), /shard 1 runs an earlier/);
  assert.equal(links.shardSupports(1, "topicRouting"), false);
  links.confirmSupport(1, "topicRouting");
  assert.equal(links.shardSupports(1, "topicRouting"), true);
  old.close();
  await clock.advance(100);
  assert.equal(links.supports("homeShards"), true);
});

test("a link is down until it is prepared, and is dialled again if the preparation stalls", async () => {
  const { clock, start } = processes();
  const preparing: PreparingLink[] = [];
  const received: unknown[] = [];
  const preparation = {
    isNeeded: () => true,
    send: async (_: number, link: PreparingLink) => void preparing.push(link),
    receive: (message: unknown) => void received.push(message),
  };
  const first = await start(0, preparation);
  const second = await start(1, preparation);
  const linked = () => [first.links.others, second.links.others];
  await clock.advance(100);
  void preparing[0]?.call("part");
  await clock.advance(PREPARATION_SILENCE_MS_MAX - 100);
  assert.deepEqual([received, preparing.length, linked()], [["part"], 1, [[], []]]);
  await clock.advance(1_000);
  preparing[0]?.up();
  assert.deepEqual([preparing.length, linked()], [2, [[], []]]);
  preparing[1]?.up();
  await clock.advance(2 * PREPARATION_SILENCE_MS_MAX);
  assert.deepEqual([preparing.length, linked()], [2, [[1], [0]]]);
});
