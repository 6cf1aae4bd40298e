import assert from "node:assert/strict";
import { test } from "node:test";
import { noFaults, SimulatedStream, untilSettled } from "../../../test/support/simulated-stream.ts";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { MessageSplittingStream } from "./splitting-stream.ts";

const large = "0123456789".repeat(5);

/** Sets up a stream whose messages hold at most 20 bytes. */
class World {
  readonly clock = new SimulatedClock();
  readonly log = new SimulatedStream();
  readonly parts = new SimulatedStream();
  isCreated = false;
  mayCreate = true;

  connect(): MessageSplittingStream {
    const { clock } = this;
    const options = { clock, random: new SeededRandom(1), faults: noFaults };
    const small = (stream: SimulatedStream) => {
      return Object.assign(stream.connect(options), { dataBytesMax: 20 });
    };
    const open = async () => {
      if (!this.mayCreate) throw new CronosError("UNAVAILABLE", "Cannot open the parts");
      this.isCreated = true;
      return small(this.parts);
    };
    const exists = async () => this.isCreated;
    return new MessageSplittingStream(small(this.log), { open, exists }, clock);
  }

  run<T>(work: Promise<T>): Promise<T> {
    return untilSettled(this.clock, work);
  }

  async publish(stream: MessageSplittingStream, ...texts: string[]): Promise<string[]> {
    const next = this.log.lastSequence + 1;
    const sent = texts.map((text, at) => stream.publish(next + at, 9, Buffer.from(text)));
    return (await this.run(Promise.all(sent))).map(({ kind }) => kind);
  }
}

test("MessageSplittingStream creates no stream of parts for small messages", async () => {
  const world = new World();
  const stream = world.connect();
  assert.deepEqual(await world.publish(stream, "a", "x".repeat(20)), ["stored", "stored"]);
  await world.run(stream.purgeBefore(2));
  assert.equal(world.isCreated, false);
});

test("MessageSplittingStream keeps the order, and readers get whole messages", async () => {
  const world = new World();
  const texts = ["a", large, `${large}!`, "b", "c"];
  assert.deepEqual(new Set(await world.publish(world.connect(), ...texts)), new Set(["stored"]));
  assert.equal(world.parts.lastSequence, 6);
  const reader = world.connect();
  const message = await world.run(reader.get(2, "any"));
  assert.deepEqual(message, { sequence: 2, fence: 9, data: Buffer.from(large) });
  const feed = reader.follow(1);
  for (const batch of [["a"], [large], [`${large}!`], ["b", "c"]]) {
    assert.deepEqual(
      (await world.run(feed.next())).map(({ data }) => String(data)),
      batch,
    );
  }
});

test("MessageSplittingStream counts parts, and a later writer trims them with the log", async () => {
  const world = new World();
  const writer = world.connect();
  await world.publish(writer, large, large, "a");
  assert.equal((await world.run(writer.state())).bytes, world.log.bytes + 2 * large.length);
  const next = world.connect();
  await world.run(next.purgeBefore(2));
  assert.deepEqual([...world.parts.messages.keys()], [4, 5, 6]);
  await world.run(next.purgeBefore(3));
  assert.equal((await world.run(next.state())).bytes, 1);
});

test("MessageSplittingStream removes the parts of a message that does not fit", async () => {
  const world = new World();
  world.parts.isFull = (bytes) => world.parts.bytes + bytes > 45;
  assert.deepEqual(await world.publish(world.connect(), large, "a"), ["refused", "out of turn"]);
  assert.deepEqual([world.log.lastSequence, world.parts.bytes], [0, 0]);
});

test("MessageSplittingStream refuses a large message if the stream cannot be created", async () => {
  const world = new World();
  const stream = world.connect();
  world.mayCreate = false;
  assert.deepEqual(await world.publish(stream, large), ["refused"]);
  assert.deepEqual(await world.publish(stream, "a"), ["stored"]);
});

test("MessageSplittingStream reports parts that are lost or belong to another message", async () => {
  const world = new World();
  await world.publish(world.connect(), large);
  const read = () => world.run(world.connect().get(1, "any"));
  world.parts.messages.set(2, { ...must(world.parts.messages.get(2)), fence: 5 });
  await assert.rejects(read(), /sequence 2: it is a part of message 5, not of 1/);
  world.parts.loseAfter(1);
  await assert.rejects(read(), /sequence 2: the message is missing/);
});

test("a feed that is closed does not wait for parts", async () => {
  const world = new World();
  await world.publish(world.connect(), large);
  world.parts.loseAfter(1);
  const feed = world.connect().follow(1);
  const waiting = feed.next();
  await world.clock.advance(1_000);
  feed.close();
  assert.deepEqual(await waiting, []);
});
