import assert from "node:assert/strict";
import { test } from "node:test";
import { respDatabase } from "../../../../test/support/resp-database.ts";
import type { RespConnection } from "../../../../test/support/resp-connection.ts";
import { TickingClock } from "../../../../test/support/ticking-clock.ts";
import { schedulerOf } from "../../../ports/scheduler.ts";

type Connect = () => Promise<RespConnection>;

function scenario(name: string, run: (admin: RespConnection, connect: Connect) => Promise<void>) {
  void test(name, async () => {
    const database = await respDatabase();
    try {
      await run(await database.connect(), () => database.connect());
    } finally {
      await database.close();
    }
  });
}

const wrong = "-WRONGPASS invalid username-password pair or user is disabled.\r\n";

function notRun(command: string): string {
  return `-NOPERM this user has no permissions to run the '${command}' command\r\n`;
}

function notAllowed(what: string): string {
  return `-NOPERM this user has no permissions to access one of the ${what} used as arguments\r\n`;
}

scenario("ACL SETUSER: a user may do what the rules say", async (admin, connect) => {
  await admin.check("ACL SETUSER bob on >x ~a* &news.* +@string -getdel +publish", "+OK\r\n");
  const bob = await connect();
  await bob.check("AUTH bob y", wrong);
  await bob.check("AUTH nobody x", wrong);
  await bob.check("AUTH bob x", "+OK\r\n");
  await bob.check("SET a1 1", "+OK\r\n");
  await bob.check("GET b", notAllowed("keys"));
  await bob.check("PUBLISH other x", notAllowed("channels"));
  await bob.check("PUBLISH news.a x", ":0\r\n");
  const refused = (name: string) => {
    return `-NOPERM this user has no permissions to run the '${name}' command\r\n`;
  };
  await bob.check("GETDEL a1", refused("getdel"));
  await bob.check("ACL WHOAMI", refused("acl|whoami"));
  await bob.check("CONFIG GET port", refused("config|get"));
  await admin.check("ACL SETUSER bob resetkeys ~b* +acl|whoami", "+OK\r\n");
  await bob.check("GET b", "$-1\r\n");
  await bob.check("ACL WHOAMI", "$3\r\nbob\r\n");
  await bob.check("RESET", "+RESET\r\n");
  await bob.check("ACL WHOAMI", "$7\r\ndefault\r\n");
});

scenario(
  "HELLO AUTH and requirepass: commands are rejected without a password",
  async (admin, connect) => {
    await admin.check("ACL SETUSER default >secret", "+OK\r\n");
    const client = await connect();
    await client.check("GET a", "-NOAUTH Authentication required.\r\n");
    await client.check("AUTH wrong", wrong);
    await client.check("AUTH secret", "+OK\r\n");
    await client.check("GET a", "$-1\r\n");
    const other = await connect();
    other.ask("HELLO 3 AUTH default secret");
    assert.equal(await other.line(), "%7");
  },
);

scenario(
  "a large request before authentication is rejected before it has fully arrived",
  async (admin, connect) => {
    const large = "x".repeat(20_000);
    await admin.check("ACL SETUSER default >secret", "+OK\r\n");
    const heads = [
      ["*2\r\n$4\r\nAUTH\r\n$16385\r\n", "bulk length"],
      ["*11\r\n", "multibulk length"],
    ] as const;
    for (const [head, what] of heads) {
      const stranger = await connect();
      stranger.send(head);
      await stranger.expect(`-ERR Protocol error: unauthenticated ${what}\r\n`);
      // The rest of the request is discarded, but the error reply still arrives.
      stranger.send(large);
      await stranger.expectEnd();
    }
    const client = await connect();
    client.ask("AUTH secret", ["SET", "a", large], ["MGET", ...Array.from("abcdefghijklm")]);
    await client.expect("+OK\r\n+OK\r\n*13\r\n");
  },
);

scenario(
  "commands pipelined after AUTH wait until the password is verified",
  async (admin, connect) => {
    await admin.check("ACL SETUSER default >secret", "+OK\r\n");
    const client = await connect();
    const many = Array.from({ length: 200 }, () => ["SET", "a", "x".repeat(10_000)]);
    client.ask("AUTH wrong", "GET a", "AUTH secret", ...many);
    const refused = "-NOAUTH Authentication required.\r\n";
    await client.expect(`${wrong}${refused}+OK\r\n${"+OK\r\n".repeat(many.length)}`);
  },
);

scenario(
  "ACL DELUSER closes the user's connections, and cannot delete the default user",
  async (admin, connect) => {
    await admin.check("ACL SETUSER bob on nopass +@all ~* &*", "+OK\r\n");
    const bob = await connect();
    await bob.check("AUTH bob any", "+OK\r\n");
    await admin.check("ACL DELUSER default", "-ERR The 'default' user cannot be removed\r\n");
    await bob.check("SUBSCRIBE news", "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n");
    await admin.check("ACL DELUSER bob nobody", ":1\r\n");
    await admin.check("PUBLISH news x", ":0\r\n");
    await admin.check("CLIENT LIST USER bob", "$0\r\n\r\n");
    await bob.expectEnd();
  },
);

scenario("ACL DELUSER ends a blocked command without a reply", async (admin, connect) => {
  await admin.check("ACL SETUSER bob on nopass +@all ~*", "+OK\r\n");
  const bob = await connect();
  bob.ask("AUTH bob any", "BLPOP list 0");
  await bob.expect("+OK\r\n");
  await admin.check("ACL DELUSER bob", ":1\r\n");
  await bob.expectEnd();
});

scenario(
  "ACL SETUSER disconnects subscribers of a channel that is no longer allowed",
  async (admin, connect) => {
    await admin.check("ACL SETUSER bob on nopass +@all &news &more", "+OK\r\n");
    const bob = await connect();
    await bob.check("AUTH bob any", "+OK\r\n");
    await bob.check("SUBSCRIBE news", "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n");
    await admin.check("ACL SETUSER bob resetchannels &more", "+OK\r\n");
    await bob.expectEnd();
  },
);

scenario("MULTI does not queue denied commands", async (admin, connect) => {
  await admin.check("ACL SETUSER bob on nopass ~a +@transaction +get", "+OK\r\n");
  const bob = await connect();
  await bob.check("AUTH bob any", "+OK\r\n");
  await bob.check("MULTI", "+OK\r\n");
  await bob.check("GET b", notAllowed("keys"));
  bob.ask("EXEC");
  assert.match(await bob.line(), /^-EXECABORT/);
  await bob.check("MULTI", "+OK\r\n");
  await bob.check("GET a", "+QUEUED\r\n");
  await admin.check("ACL SETUSER bob -get", "+OK\r\n");
  bob.ask("EXEC");
  assert.equal(await bob.line(), "*1");
  assert.match(await bob.line(), /^-NOPERM this user has no permissions to run the 'get'/);
});

scenario(
  "ACL LIST, GETUSER, USERS, CAT, DRYRUN, GENPASS and LOG return the expected replies",
  async (admin) => {
    await admin.check("ACL SETUSER bob on ~a +get", "+OK\r\n");
    admin.ask("ACL LIST", "ACL USERS");
    const lines = await admin.lines(10);
    assert.equal(lines[2], "user bob on ~a resetchannels resetnamespaces ns:global -@all +get");
    assert.equal(lines[4], "user default on nopass ~* &* resetnamespaces ns:* +@all");
    await admin.check("ACL GETUSER nobody", "$-1\r\n");
    const refusal = "This user has no permissions to access the 'b' key";
    await admin.check("ACL DRYRUN bob GET b", `$${refusal.length}\r\n${refusal}\r\n`);
    await admin.check("ACL DRYRUN bob GET a", "+OK\r\n");
    for (const command of ["AUTH x", "HELLO 3", "QUIT", "RESET"]) {
      await admin.check(`ACL DRYRUN bob ${command}`, "+OK\r\n");
    }
    const noSchedule = "This user has no permissions to run the 'schedule' command";
    await admin.check("ACL DRYRUN bob schedule a", `$${noSchedule.length}\r\n${noSchedule}\r\n`);
    await admin.check("ACL SETUSER bob +schedule", "+OK\r\n");
    await admin.check("ACL DRYRUN bob schedule a", "+OK\r\n");
    await admin.check("ACL DRYRUN bob schedule b", `$${refusal.length}\r\n${refusal}\r\n`);
    await admin.check("ACL CAT zzz", "-ERR Unknown category 'zzz'\r\n");
    admin.ask("ACL GENPASS 5");
    assert.equal(await admin.line(), "$2");
    assert.match(await admin.line(), /^[0-9a-f]{2}$/);
    await admin.check("AUTH bob wrong", wrong);
    admin.ask("ACL LOG 1", "ECHO end");
    const log = await admin.match(/end\r\n$/);
    assert.match(log, /client-info\r\n\$\d+\r\nid=\d+ addr=\S+ .* db=0 .* argv-mem=0 .*cmd=auth /);
    await admin.check("ACL LOG RESET", "+OK\r\n");
    await admin.check("ACL LOG", "*0\r\n");
  },
);

scenario("ACL rules can name event operations that exist only in HTTP and gRPC", async (admin) => {
  await admin.check("ACL SETUSER bob +schedule +@write -seekgroup", "+OK\r\n");
  const unknown = "Unknown command or category name in ACL";
  const modifier = "-ERR Error in ACL SETUSER modifier";
  await admin.check("ACL SETUSER bob +schedules", `${modifier} '+schedules': ${unknown}\r\n`);
  const rows = [
    ["event", "deletetopic", true],
    ["write", "schedule", true],
    ["dangerous", "schedule", false],
    ["dangerous", "runretention", true],
    ["read", "listtopics", true],
  ] as const;
  for (const [category, name, isThere] of rows) {
    admin.ask(`ACL CAT ${category}`);
    const count = Number((await admin.line()).slice(1));
    const names = await admin.lines(2 * count);
    assert.equal(names.includes(name), isThere, `${category} ${name}`);
  }
});

scenario(
  "ACL rules apply to subcommands: pausing the server requires @admin",
  async (admin, connect) => {
    const bob = await connect();
    const rules = "on nopass ~* +@all -@admin -@dangerous -@scripting";
    await admin.check(`ACL SETUSER bob ${rules}`, "+OK\r\n");
    await bob.check("AUTH bob any", "+OK\r\n");
    const refused = {
      "CLIENT KILL ID 1": "client|kill",
      "CLIENT PAUSE 1": "client|pause",
      "CLIENT LIST": "client|list",
      "CONFIG GET port": "config|get",
      INFO: "info",
      "KEYS *": "keys",
    };
    for (const [command, name] of Object.entries(refused)) {
      const what = "-NOPERM this user has no permissions to run the";
      await bob.check(command, `${what} '${name}' command\r\n`);
    }
    await bob.check("CLIENT SETNAME me", "+OK\r\n");
    await bob.check("CLIENT GETNAME", "$2\r\nme\r\n");
  },
);

scenario("ACL rules may still name @cluster, which Redis does not have", async (admin, connect) => {
  const bob = await connect();
  await admin.check("ACL SETUSER bob on nopass +@cluster -@admin", "+OK\r\n");
  await bob.check("AUTH bob any", "+OK\r\n");
  await bob.check("CLUSTER KEYSLOT a", ":15495\r\n");
  await bob.check("GET a", "-NOPERM this user has no permissions to run the 'get' command\r\n");
});

scenario("acllog-max-len limits ACL LOG to the newest entries", async (admin) => {
  await admin.check("CONFIG SET acllog-max-len 1", "+OK\r\n");
  await admin.check("AUTH ann x", wrong);
  await admin.check("AUTH bob x", wrong);
  admin.ask("ACL LOG", "PING");
  assert.match(await admin.match(/\+PONG\r\n$/), /^\*1\r\n[^]*username\r\n\$3\r\nbob\r\n/);
  admin.ask("CONFIG SET acllog-max-len 10001");
  await admin.match(/^-ERR .* must be between 0 and 10000 inclusive\r\n$/);
});

scenario("ACL SAVE does nothing, and ACL LOAD reports that there is no file", async (admin) => {
  await admin.check("ACL SAVE", "+OK\r\n");
  admin.ask("ACL LOAD");
  await admin.match(/^-ERR .* not configured to use an ACL file\. Use ACL SETUSER.*\r\n$/);
});

scenario("ACL SETUSER: the rule for database 0 allows SELECT", async (admin, connect) => {
  await admin.check("ACL SETUSER bob on nopass +@all -select +SELECT|0", "+OK\r\n");
  const bob = await connect();
  await bob.check("AUTH bob x", "+OK\r\n");
  await bob.check("SELECT 0", "+OK\r\n");
  await bob.check("SELECT 1", notRun("select"));
  admin.ask("ACL LIST", "ACL SETUSER bob +event.get|mail");
  await admin.match(/ \+@all -select \+select\|0\r\n[^]*: Unknown command.*\r\n$/);
  admin.ask("ACL SETUSER bob +config|get|port");
  await admin.match(/^-ERR .*: Allowing first-arg of a subcommand is not supported\r\n$/);
  admin.ask("ACL SETUSER bob +get|a|b");
  await admin.match(/^-ERR .*: Unknown command or category name in ACL\r\n$/);
});

scenario("ACL SETUSER: each selector adds permissions independently", async (admin, connect) => {
  await admin.check("ACL SETUSER bob on nopass (+@all %R~r* &c) (+@all %W~w*)", "+OK\r\n");
  const bob = await connect();
  await bob.check("AUTH bob x", "+OK\r\n");
  await bob.check("SET w 1", "+OK\r\n");
  await bob.check("GET r", "$-1\r\n");
  await bob.check("COPY r w", notAllowed("keys"));
  admin.ask("ACL LOG 1");
  await admin.match(/object\r\n\$1\r\nw\r\n[^]*age-seconds\r\n.*\r\n.*\r\n$/);
  admin.ask("ACL DRYRUN bob MGET r w");
  await admin.match(/no permissions to access the 'w' key\r\n$/);
  admin.ask("ACL GETUSER bob");
  const selector = "*6 $8 commands $5 +@all $4 keys $5 %W~w* $8 channels $0  ";
  const shown = await admin.match(/%W~w\*\r\n\$8\r\nchannels\r\n\$0\r\n\r\n$/);
  assert.ok(shown.replaceAll("\r\n", " ").endsWith(selector), shown);
  await bob.check("SUBSCRIBE c", "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n");
  await admin.check("ACL SETUSER bob resetchannels", "+OK\r\n");
  await admin.check("PUBLISH c x", ":1\r\n");
  await admin.check("ACL SETUSER bob clearselectors", "+OK\r\n");
  await admin.check("PUBLISH c x", ":0\r\n");
});

scenario("ZGETRANGE and ZGETKEY select no keys of another selector", async (admin, connect) => {
  await admin.check("ZSET a 1", "+OK\r\n");
  await admin.check("ACL SETUSER bob on nopass +@zmap ~b* (+zget ~*)", "+OK\r\n");
  const bob = await connect();
  await bob.check("AUTH bob x", "+OK\r\n");
  const range = "ZGETRANGE b1 b2 BEGIN_KEY_SELECTOR last_less_than";
  await bob.check(range, "*0\r\n");
  await admin.check("ACL SETUSER bob (+zgetrange ~*)", "+OK\r\n");
  await bob.check(range, "*1\r\n*2\r\n$1\r\na\r\n$1\r\n1\r\n");
  await bob.check("ZGETKEY b KEY_SELECTOR last_less_than", "$-1\r\n");
});

scenario("ACL LOG: denials during EXEC have the context multi", async (admin, connect) => {
  await admin.check("ACL SETUSER bob on nopass +@all ~*", "+OK\r\n");
  const bob = await connect();
  bob.ask("AUTH bob x", "MULTI", "INCR a");
  await bob.expect("+OK\r\n+OK\r\n+QUEUED\r\n");
  await admin.check("ACL SETUSER bob -incr", "+OK\r\n");
  await bob.check("EXEC", `*1\r\n${notRun("incr")}`);
  admin.ask("ACL LOG 1");
  assert.match(await admin.match(/age-seconds/), /context\r\n\$5\r\nmulti\r\n/);
});

scenario("ACL SETUSER: a rule for a command or its alias covers both", async (admin, connect) => {
  await admin.check("ACL SETUSER bob on >x ~* +@zmap -MAP.DEL -zinc.i64", "+OK\r\n");
  const bob = await connect();
  await bob.check("AUTH bob x", "+OK\r\n");
  await bob.check("map.set k v", "+OK\r\n");
  await bob.check("ZGET k", "$1\r\nv\r\n");
  for (const start of ["Z", "MAP."]) {
    await bob.check(`${start}DEL k`, notRun("zdel"));
    await bob.check(`${start}INC.I64 n 1`, notRun("zinc.i64"));
  }
  await admin.check("COMMAND LIST FILTERBY PATTERN map.w*", "*1\r\n$9\r\nmap.watch\r\n");
});

test("ACL LIST pauses, except in MULTI", async (t) => {
  const clock = new TickingClock(undefined, 10);
  const database = await respDatabase(clock);
  t.after(() => database.close());
  const catalog = { isCommand: () => true, isCategory: () => true };
  const names = Array.from({ length: 600 }, (_, n) => `u${n}`);
  await Promise.all(names.map((name) => database.engine.users.change(name, ["on"], catalog)));
  const client = database.pipe();
  const pauses = t.mock.method(schedulerOf(clock), "join").mock;
  const listed = await client.call("ACL LIST");
  assert.equal(pauses.callCount(), 1);
  assert.ok(Array.isArray(listed) && listed.length === 601);
  assert.deepEqual(await client.pipeline("MULTI", "ACL LIST", "EXEC"), ["OK", "QUEUED", [listed]]);
});
