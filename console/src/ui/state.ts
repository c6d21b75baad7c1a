// SPDX-License-Identifier: Apache-2.0
import { type ChangeEvent, useState } from "react";
import { useSearchParams } from "wouter";

/** The state of a text input, and the properties that bind it. */
export function useText(initial = "") {
  const [value, setValue] = useState(initial);
  const onChange = (event: ChangeEvent<HTMLInputElement | HTMLSelectElement>) =>
    setValue(event.target.value);
  return [value.trim(), { value, onChange }] as const;
}

/** The state of a checkbox, and the properties that bind it. */
export function useFlag(initial = false) {
  const [checked, setChecked] = useState(initial);
  const onChange = (event: ChangeEvent<HTMLInputElement>) => setChecked(event.target.checked);
  return [checked, { checked, onChange }] as const;
}

type Changes = Record<string, string | string[] | undefined>;

/** View state in the URL's query, so that it can be shared and reloaded. */
export function useUrlState() {
  const [params, setParams] = useSearchParams();
  function change(changes: Changes, history: "push" | "replace" = "replace") {
    const next = new URLSearchParams(params);
    for (const [name, value] of Object.entries(changes)) {
      next.delete(name);
      for (const each of [value].flat()) if (each) next.append(name, each);
    }
    setParams(next, { replace: history === "replace" });
  }
  return [params, change] as const;
}
