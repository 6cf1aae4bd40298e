import { testQueryResults } from "../../../../test/support/query-fixture.ts";

const create = (name: string, select: string): string =>
  `CREATE CONTINUOUS QUERY ${name} ON db BEGIN ${select} END`;
const circle =
  '"error":"a continuous query without GROUP BY time(...) cannot write into what it reads"';

testQueryResults("CREATE CONTINUOUS QUERY", "m v=1 1", [
  [create("means", "SELECT mean(v) INTO n FROM m GROUP BY time(1m)"), ""],
  [create("q", "SELECT v INTO nosuch..n FROM m"), '"error":"database not found: nosuch"'],
  [create("q", "SELECT v INTO m FROM m"), circle],
  [create("q", "SELECT v INTO n FROM /n|x/"), circle],
  [create("q", "SELECT v INTO db.autogen.:MEASUREMENT FROM m"), circle],
  [create("q", "SELECT v INTO m.[h] FROM /^m.x$/ GROUP BY h"), circle],
  [create("q", 'SELECT v INTO m.[h] FROM "m.x" GROUP BY h'), circle],
  [create("split", "SELECT v INTO m.[h] FROM mx GROUP BY h"), ""],
  [create("one", "SELECT v INTO b FROM a"), ""],
  [create("two", "SELECT v INTO c FROM b"), ""],
  [create("q", "SELECT v INTO a FROM c"), circle],
  [create("two", "SELECT v INTO d FROM b"), '"error":"continuous query already exists"'],
  [
    create("q", "SELECT v INTO n FROM m LIMIT 1"),
    '"error":"ORDER BY, LIMIT and OFFSET need GROUP BY time(...) in a continuous query"',
  ],
  [
    create("q", "SELECT x INTO n FROM (SELECT mean(v) AS x FROM m GROUP BY time(1m))"),
    '"error":"functions need GROUP BY time(...) in a continuous query"',
  ],
]);
