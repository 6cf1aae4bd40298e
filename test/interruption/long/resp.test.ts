import { testEvery } from "../sweep.ts";

testEvery(10, /^resp /);
