import { test } from "node:test";
import { respDatabase } from "../../../test/support/resp-database.ts";

test("ClientTracking invalidates only keys that the user may read", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const admin = await database.connect();
  const rules = "on nopass +@all ~a:* ~new %W~written ns:team";
  await admin.check(`ACL SETUSER ann ${rules}`, "+OK\r\n");
  const ann = await database.connect();
  ann.ask("AUTH ann x", "HELLO 3", "CLIENT TRACKING ON BCAST");
  await ann.match(/\*0\r\n\+OK\r\n$/);
  await admin.check("MSET a:1 1 b 1 written 1 new 1", "+OK\r\n");
  admin.ask("NAMESPACE CREATE team", "NAMESPACE CREATE other", "NAMESPACE USE other", "SET a:2 1");
  admin.ask("NAMESPACE USE team", "SET a:3 1");
  await ann.expect(
    ">2\r\n$10\r\ninvalidate\r\n*2\r\n$3\r\na:1\r\n$3\r\nnew\r\n" +
      ">2\r\n$10\r\ninvalidate\r\n*1\r\n$3\r\na:3\r\n",
  );
});
