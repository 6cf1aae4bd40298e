import assert from "node:assert/strict";
import { test } from "node:test";
import { serveHttpDocuments } from "../../../../test/support/http-documents.ts";

interface Page {
  readonly documents: readonly { readonly _id: number }[];
  readonly next?: string;
}

test("all pages of a query come from one snapshot", async () => {
  const { ask, fetchPath, close } = await serveHttpDocuments();
  const path = "buckets/b/documents";
  const rows = Array.from({ length: 25 }, (_, at) => ({ _id: at }));
  await ask(path, { body: rows });
  const ids: number[] = [];
  let url = `${path}?pageSize=10&sort={"_id":-1}`;
  for (let pages = 1; ; pages++) {
    const { documents, next } = (await (await fetchPath(url)).json()) as Page;
    for (const { _id } of documents) ids.push(_id);
    if (pages === 1) await ask("buckets/b/delete", { body: { filter: {} } });
    if (next === undefined) {
      assert.equal(pages, 3);
      break;
    }
    url = `${path}?after=${next}`;
  }
  assert.deepEqual(
    ids,
    rows.map(({ _id }) => 24 - _id),
  );
  assert.match(await ask(url), /^404 .*start from the first page/);
  assert.match(await ask(`${path}?after=x`), /^400 .*expected a page token from next/);
  assert.match(await ask(`${path}?after=x&limit=5`), /^400 .*limit: expected only pageSize/);
  assert.match(await ask(`${path}?pageSize=5&format=ndjson`), /^400 .*query\.format/);
  await close();
});

test("a full last page has no next token, and large documents get separate pages", async () => {
  const { ask, fetchPath, close } = await serveHttpDocuments();
  const path = "buckets/b/documents";
  const rows = Array.from({ length: 4 }, (_, at) => ({ _id: at, text: "x".repeat(3_000_000) }));
  for (const row of rows) await ask(path, { body: row });
  const page = async (query: string): Promise<Page> => {
    return (await (await fetchPath(`${path}?${query}`)).json()) as Page;
  };
  const all = await page('pageSize=4&projection={"_id":1}');
  assert.deepEqual([all.documents.length, all.next], [4, undefined]);
  const counts: number[] = [];
  for (let query = "pageSize=4"; ;) {
    const { documents, next } = await page(query);
    counts.push(documents.length);
    if (next === undefined) break;
    query = `after=${next}`;
  }
  assert.deepEqual(counts, [1, 1, 2]);
  await close();
});
