/**
 * The permission table for time series, which use per-database grants instead of ACL command rules.
 * Each statement runs over both HTTP and gRPC.
 */
import {
  readRequestCodec,
  writeRequestCodec,
} from "../../src/protocols/http/influx/prometheus/messages.ts";
import { encodeSnappy } from "../../src/base/snappy.ts";
import { transactRequest } from "./operation.ts";
import type { PermissionRow } from "./operation.ts";

const labels = [{ name: "__name__", value: "boiler" }];
const samples = [{ value: 1, timestamp: 1 }];
const prometheusPoints = encodeSnappy(
  writeRequestCodec.encode({ timeseries: [{ labels, samples }] }),
);
const metrics = [{ name: "boiler", gauge: { dataPoints: [{ timeUnixNano: 1, asDouble: 1 }] } }];
const matchers = [{ type: 0, name: "__name__", value: "boiler" }];
const prometheusQuery = encodeSnappy(
  readRequestCodec.encode({ queries: [{ from: 0, to: 2, matchers }] }),
);

const promqlEndpoints = [
  "query?query=boiler",
  "query_range?query=boiler&start=0&end=1&step=1",
  "labels",
  "label/{name=room}/values",
  "series?match[]=boiler",
  "status/buildinfo",
  "metadata",
  "query_exemplars",
];

const points: readonly PermissionRow[] = [
  {
    does: "write points of one measurement",
    needs: "WRITE, or an API key for the measurement",
    http: [
      ["POST /write?db={db}", "gauge v=1"],
      ["POST /api/v2/write?bucket={db}", "gauge v=1"],
      ["POST /api/v3/write_lp?db={db}", "gauge v=1"],
      ["POST /db/{db}/series", '[{"name":"gauge","columns":["v"],"points":[[1]]}]'],
    ],
    grpc: [["DataService.WriteSeries", { database: "{db}", lines: "gauge v=1" }]],
  },
  {
    does: "write points of any measurement",
    needs: "WRITE, or an API key for writing",
    http: [
      ["POST /write?db={db}", "boiler v=1"],
      ["POST /api/v1/prom/write?db={db}", prometheusPoints],
      ["POST /prometheus/{database}/api/v1/write", prometheusPoints],
      ["POST /v1/metrics?db={db}", { resourceMetrics: [{ scopeMetrics: [{ metrics }] }] }],
    ],
    grpc: [["DataService.WriteSeries", { database: "{db}", lines: "boiler v=1" }]],
  },
  {
    does: "write points in a transaction",
    needs: "@transaction, WRITE",
    grpc: [transactRequest("series.write", "{db}", "boiler v=1")],
  },
  {
    does: "query points",
    needs: "READ",
    http: [
      "GET /query?db={db}&q=SELECT%20v%20FROM%20boiler",
      ["POST /query?db={db}&q=SELECT%20v%20FROM%20boiler", ""],
      "GET /db/{db}/series?q=select%20v%20from%20boiler",
      ["POST /prometheus/{database}/api/v1/read", prometheusQuery],
      ["POST /api/v1/prom/read?db={db}", prometheusQuery],
    ],
    grpc: [["DataService.QuerySeries", { database: "{db}", text: "SELECT v FROM boiler" }]],
    influxql: ["SELECT v FROM boiler", "EXPLAIN SELECT v FROM boiler"],
  },
  {
    does: "query in PromQL",
    needs: "READ",
    http: promqlEndpoints.flatMap((endpoint) => {
      const path = `/prometheus/{database}/api/v1/${endpoint}`;
      return [`GET ${path}`, [`POST ${path}`, ""] as const];
    }),
    grpc: [["DataService.QueryPromql", { database: "{db}", text: "boiler" }]],
  },
  {
    does: "have new points sent",
    needs: "READ",
    http: ["GET /query?db={db}&stream=sse&q=SELECT%20v%20FROM%20boiler"],
    grpc: [
      ["DataService.StreamSeries", { query: { database: "{db}", text: "SELECT v FROM boiler" } }],
    ],
  },
  {
    does: "have new points pushed over RESP",
    needs: "@event, READ",
    resp: ['SERIES.STREAM {db} "SELECT v FROM boiler"'],
  },
  { does: "end such a stream", needs: "@event", resp: ["SERIES.UNSTREAM me"] },
  {
    does: "query in Flux",
    needs: "what there is not",
    http: [["POST /api/v2/query", "from()"]],
  },
  {
    does: "ask whether time series are there",
    needs: "nothing",
    http: ["GET /ping", "GET /status"],
  },
];

const databases: readonly PermissionRow[] = [
  {
    does: "see which databases one may use",
    needs: "an account",
    http: ["GET /db", "GET /db/{db}/authenticate"],
    influxql: ["SHOW DATABASES"],
  },
  {
    does: "see what a database has",
    needs: "READ",
    influxql: [
      "SHOW MEASUREMENTS",
      "SHOW SERIES",
      "SHOW SERIES CARDINALITY",
      "SHOW TAG KEYS",
      "SHOW TAG VALUES WITH KEY = room",
      "SHOW FIELD KEYS",
      "SHOW RETENTION POLICIES",
      "SHOW CONTINUOUS QUERIES",
      "SHOW QUERIES",
    ],
  },
  {
    does: "change what a database has",
    needs: "WRITE",
    influxql: [
      "DELETE FROM boiler",
      "DROP SERIES FROM boiler",
      "ALTER MEASUREMENT boiler ON plant SET UNIT 'bar'",
      "ALTER MEASUREMENT boiler ON plant FIELD v SET TYPE float",
      "ALTER MEASUREMENT boiler ON plant DROP FIELD nothing",
      "ALTER MEASUREMENT boiler ON plant RENAME TAG room VALUE 'a' TO 'b'",
      "RUN CONTINUOUS QUERY hourly ON plant",
      "DROP CONTINUOUS QUERY hourly ON plant",
      "DROP RETENTION POLICY short ON plant",
    ],
  },
  {
    does: "load rules",
    needs: "READ and WRITE",
    http: [["POST /prometheus/{database}/api/v1/rules/{name}", "groups: []"]],
    influxql: ["CREATE RULES empty ON plant AS 'groups: []'"],
  },
  {
    does: "list rules and alerts",
    needs: "READ",
    http: ["GET /prometheus/{database}/api/v1/rules", "GET /prometheus/{database}/api/v1/alerts"],
    influxql: ["SHOW RULES", "SHOW ALERTS"],
  },
  {
    does: "remove rules",
    needs: "WRITE",
    http: ["DELETE /prometheus/{database}/api/v1/rules/{name}"],
    influxql: ["DROP RULES empty ON plant"],
  },
  {
    does: "store what a query gives",
    needs: "READ and WRITE",
    influxql: [
      "SELECT v INTO copied FROM boiler",
      "CREATE CONTINUOUS QUERY daily ON plant BEGIN " +
        "SELECT mean(v) INTO days FROM boiler GROUP BY time(1d) END",
    ],
  },
];

const administration: readonly PermissionRow[] = [
  {
    does: "manage databases",
    needs: "an administrator of time series",
    http: [
      ["POST /db", '{"name":"spare"}'],
      "DELETE /db/{db}/series/{series=nothing}",
      "DELETE /db/{db=spare}",
    ],
    influxql: [
      "CREATE DATABASE new",
      "ALTER DATABASE new RENAME TO newer",
      "CREATE RETENTION POLICY long ON plant DURATION 90d REPLICATION 1",
      "ALTER RETENTION POLICY long ON plant DURATION 91d",
      "CREATE SUBSCRIPTION copy ON plant.autogen DESTINATIONS ALL '{sink}'",
      "SHOW SUBSCRIPTIONS",
      "DROP SUBSCRIPTION copy ON plant.autogen",
      "SHOW BINDINGS",
      "SHOW STANDING QUERIES",
      "DROP BINDING orders ON plant",
      "DROP MEASUREMENT nothing",
      "DROP DATABASE newer",
      "DROP SHARD 999",
      "SHOW SHARDS",
      "SHOW SHARD GROUPS",
    ],
  },
  {
    does: "make points of events",
    needs: "an administrator of time series; @event, reads the topic",
    influxql: ['CREATE BINDING orders ON plant FROM TOPIC "{prefix}bound" INTO orders'],
  },
  {
    does: "manage users of time series",
    needs: "an administrator of time series",
    influxql: [
      "CREATE USER ann WITH PASSWORD 'long-enough'",
      "SET PASSWORD FOR ann = 'longer-than-that'",
      "GRANT READ ON plant TO ann",
      "REVOKE READ ON plant FROM ann",
      "GRANT ALL PRIVILEGES TO ann",
      "REVOKE ALL PRIVILEGES FROM ann",
      "SHOW GRANTS FOR ann",
      "SHOW USERS",
      "DROP USER ann",
    ],
  },
  {
    does: "manage API keys",
    needs: "an administrator of time series",
    http: [
      ["POST /api/v1/series/databases/{database}/keys", { name: "new", access: "read" }],
      "GET /api/v1/series/databases/{database}/keys",
      "DELETE /api/v1/series/databases/{database}/keys/{name}",
    ],
    influxql: [
      "CREATE API KEY newer ON plant FOR READ",
      "SHOW API KEYS",
      "DROP API KEY newer ON plant",
    ],
  },
  {
    does: "see how time series do",
    needs: "an administrator of time series",
    http: ["GET /debug/vars", "GET /debug/requests?seconds=0"],
    influxql: ["SHOW STATS", "SHOW DIAGNOSTICS", "KILL QUERY 999999"],
  },
];

export const seriesOperations: readonly PermissionRow[] = [
  ...points,
  ...databases,
  ...administration,
];
