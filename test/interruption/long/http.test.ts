import { testEvery } from "../sweep.ts";

testEvery(4, /^http /);
