import { testEvery } from "../sweep.ts";

testEvery(12, /^mongo /);
