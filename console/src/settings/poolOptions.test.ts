// SPDX-License-Identifier: Apache-2.0
import { expect, test } from "vitest";
import { poolOptions } from "./poolOptions";

const main = { name: "main", disks: 1, backup: false };
const usb = { name: "usb", disks: 9, backup: true };

test("a backup pool is the default only for mirrors", () => {
  expect(poolOptions([usb, main])[0]?.value).toBe("main");
  expect(poolOptions([usb]).map(({ value }) => value)).toEqual(["", "usb"]);
  expect(poolOptions([usb], "", true)[0]?.value).toBe("usb");
});
