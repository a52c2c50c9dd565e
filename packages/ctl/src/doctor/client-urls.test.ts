import { expect, test } from "vitest";
import { checkClientUrls, workingUrlOf } from "./client-urls.js";

const surveyOf = (urls, probes = []) => ({
  state: { members: urls.map((clientUrls, at) => ({ id: `${at + 1}`, name: `m${at + 1}`, clientUrls })) },
  probes: new Map(probes),
});

test.each([
  ["lead to their members", [["a"], ["b"]], { a: "1", b: "2" }, []],
  ["cannot be reached from here", [["a"], ["b"]], {}, []],
  ["are copied", [["a"], ["a"]], { a: "1" }, ["m2"]],
  ["are swapped", [["a"], ["b"]], { a: "2", b: "1" }, ["m1", "m2"]],
  [
    "include a load balancer",
    [
      ["a", "c"],
      ["b", "c"],
    ],
    { a: "1", b: "2", c: "1" },
    [],
  ],
])("client URLs that %s", (_, urls, destinations, names) => {
  const results = checkClientUrls(surveyOf(urls), new Map(Object.entries(destinations)));
  expect(results.map(({ severity, message }) => `${severity} ${message.split(" ")[0]}`)).toEqual(
    names.map((name) => `warning ${name}`),
  );
});

test.each([
  ["the advertised URL that works", { a: "1" }, { clusterId: "7" }, "a"],
  ["the endpoint behind NAT", {}, { clusterId: "7" }, "given"],
  ["the endpoint, if the advertised URL leads elsewhere", { a: "2" }, { clusterId: "7" }, "given"],
  ["no proxy", {}, { clusterId: "7", isProxy: true }, undefined],
  ["no port for HTTP alone", {}, {}, undefined],
])("commands get %s", (_, destinations, probe, url) => {
  const survey = surveyOf([["a"]], [["1", { endpoint: "given", ...probe }]]);
  expect(workingUrlOf(survey.state.members[0], survey, new Map(Object.entries(destinations)))).toBe(url);
});
