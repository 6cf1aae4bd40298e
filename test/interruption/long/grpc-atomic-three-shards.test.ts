import { testEvery } from "../sweep.ts";

testEvery(32, /^grpc .*atomic\(\).*\/three shards/);
