import { testEvery } from "../sweep.ts";

testEvery(12, /^grpc (?!.*(?:transaction|atomic\(\))).*\/one shard/);
