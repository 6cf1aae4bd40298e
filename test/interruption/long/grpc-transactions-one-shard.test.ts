import { testEvery } from "../sweep.ts";

testEvery(32, /^grpc .*transaction.*\/one shard/);
