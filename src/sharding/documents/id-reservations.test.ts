import assert from "node:assert/strict";
import { test } from "node:test";
import { IdReservationTable } from "./id-reservations.ts";

test("an id that is revoked before or after the reply is undecided, unless it is taken", () => {
  const all = new IdReservationTable();
  const reservation = all.open();
  const rows = ["early", "late", "kept", "taken"];
  for (const row of rows) reservation.add(row);
  reservation.ask(rows);
  all.revoke(["early", "taken"]);
  reservation.answer(rows, new Map([["taken", 2]]));
  all.revoke(["late", "taken"]);
  assert.deepEqual(
    rows.map((row) => reservation.add(row)),
    ["undecided", "undecided", "free", 2],
  );
});

test("closing a reservation keeps the other reservations of its ids", async () => {
  const all = new IdReservationTable();
  const first = all.open();
  const second = all.open();
  for (const each of [first, second]) each.add("row", "free");
  const closed = first.whenClosed();
  first.close();
  await closed;
  assert.deepEqual(
    [...all.holding(["row"])].map((each) => each === second),
    [true],
  );
});
