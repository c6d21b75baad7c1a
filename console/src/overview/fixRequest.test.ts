// SPDX-License-Identifier: Apache-2.0
import { expect, test } from "vitest";
import { type Contract, fixRequest } from "./fixRequest";

const properties = {
  exclude: { type: "array" },
  live: { type: "boolean" },
  pool: { type: "string" },
};
const contract: Contract = {
  paths: {
    "/vms/{vm}": {
      get: { operationId: "show" },
      put: {
        operationId: "set",
        requestBody: { content: { "application/json": { schema: { properties } } } },
      },
      delete: { operationId: "remove" },
    },
  },
};

test("puts each argument where the contract expects it, with its type", () => {
  const all = { vm: "a/b", exclude: "vdb,vdc", live: "true", pool: "true" };
  expect(fixRequest(contract, { operationId: "set", arguments: all })).toEqual({
    method: "PUT",
    url: "/api/v1/vms/a%2Fb",
    body: '{"exclude":["vdb","vdc"],"live":true,"pool":"true"}',
  });
  expect(fixRequest(contract, { operationId: "remove", arguments: { vm: "a", to: "b" } })).toEqual({
    method: "DELETE",
    url: "/api/v1/vms/a?to=b",
    body: null,
  });
});

test("offers no request that only reads", () => {
  expect(fixRequest(contract, { operationId: "show", arguments: { vm: "a" } })).toBeUndefined();
});
