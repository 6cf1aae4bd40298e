import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { requireServer } from "../../test/support/real-server.ts";
import { BeanstalkdConnection } from "./beanstalkd-connection.ts";
import { withBeanstalkd } from "./beanstalkd.ts";

/** Runs `body` with a connection to a new server, if beanstalkd is installed. */
async function withConnection(
  t: TestContext,
  body: (connection: BeanstalkdConnection, port: number) => Promise<void>,
): Promise<void> {
  if (requireServer(t, "beanstalkd") === undefined) return;
  await withBeanstalkd(async (port) => {
    const connection = await BeanstalkdConnection.connect(port);
    await body(connection, port);
    await connection.close();
  });
}

test("put() and reserve() preserve bodies however the stream is chunked", async (t) => {
  await withConnection(t, async (connection) => {
    const bodies = ["", "\r\n", "RESERVED 1 2\r\n", "zażółć", "x".repeat(65_000)];
    const many = Array.from({ length: 200 }, (_, number) => bodies[number % bodies.length] ?? "");
    const ids = await Promise.all(many.map((body) => connection.put(body, 0)));
    assert.equal(new Set(ids).size, many.length);
    const jobs = await Promise.all(many.map(() => connection.reserve(0)));
    assert.deepEqual(
      jobs,
      many.map((body, at) => ({ id: ids[at], body })),
    );
  });
});

test("a delayed job cannot be reserved early, and delete() removes it", async (t) => {
  await withConnection(t, async (connection) => {
    const putAt = performance.now();
    await connection.put("later", 1);
    assert.equal(await connection.reserve(0), undefined);
    const job = await connection.reserve();
    assert.ok(performance.now() - putAt >= 999);
    assert.equal(job?.body, "later");
    await connection.delete(job.id);
    const again = connection.delete(job.id);
    await assert.rejects(again, { message: `delete ${job.id}: NOT_FOUND` });
  });
});

test("use() and watch() name the tubes that jobs go into and come from", async (t) => {
  await withConnection(t, async (connection, port) => {
    const other = await BeanstalkdConnection.connect(port);
    await Promise.all([connection.use("mail"), connection.put("hello", 0)]);
    assert.equal(await other.reserve(0), undefined);
    await other.watch("mail");
    assert.equal((await other.reserve())?.body, "hello");
    await other.close();
    assert.equal(await connection.reserve(0), undefined, "it watches the default tube only");
  });
});

test("close() ends a pending reserve and releases undeleted jobs", async (t) => {
  await withConnection(t, async (connection, port) => {
    await connection.put("mine", 0);
    const job = await connection.reserve();
    const waiting = connection.reserve();
    await connection.close();
    assert.equal(await waiting, undefined);
    await assert.rejects(connection.put("late", 0), /disconnected/);
    const other = await BeanstalkdConnection.connect(port);
    assert.deepEqual(await other.reserve(0), job);
    await other.close();
  });
});

test("pending commands fail when the server disconnects", async (t) => {
  if (requireServer(t, "beanstalkd") === undefined) return;
  let waiting = Promise.resolve();
  await withBeanstalkd(async (port) => {
    const connection = await BeanstalkdConnection.connect(port);
    const watched = connection.watch("mail");
    waiting = assert.rejects(connection.reserve(), { message: "reserve: disconnected" });
    await watched;
  });
  await waiting;
});
