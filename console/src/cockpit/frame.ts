// SPDX-License-Identifier: Apache-2.0
import { useColorScheme } from "@mantine/hooks";
import { useSyncExternalStore } from "react";
import type { RouterOptions } from "wouter";
import { cockpit } from "./cockpit";

const NAVIGATED = "varve-navigated";

function onEvents(...types: string[]) {
  return (listener: () => void) => {
    for (const type of types) addEventListener(type, listener);
    return () => {
      for (const type of types) removeEventListener(type, listener);
    };
  };
}

const onNavigation = onEvents("hashchange", NAVIGATED);
const onStorage = onEvents("storage");

function useFragment() {
  const hash = useSyncExternalStore(onNavigation, () => location.hash);
  const [path, ...query] = hash.replace(/^#\/?/, "").split("?");
  return { path: `/${path}`, search: query.join("?") };
}

function navigate(to: string, options?: { replace?: boolean }) {
  location[options?.replace ? "replace" : "assign"](new URL(`#${to}`, location.href));
  // hashchange comes too late for an input whose value is in the URL.
  dispatchEvent(new Event(NAVIGATED));
}

/** Not read from the shell, which may show another page while it preloads this one. */
function shellPath(host = "localhost"): string {
  const root = location.pathname.replace(/\/cockpit(\+[^/]*)?\/[@$].*/, (_, app = "") =>
    app.startsWith("+=") ? `/${app.slice(1)}` : "",
  );
  return `${root}${host === "localhost" ? "" : `/@${host}`}/varve`;
}

/**
 * Cockpit's address bar mirrors only the fragment of a page, so that holds both path and query.
 * A link that is copied or opened in a new tab leads to Cockpit's shell, not to the bare frame.
 */
export const routing: RouterOptions = cockpit
  ? {
      hook: () => [useFragment().path, navigate],
      searchHook: () => useFragment().search,
      hrefs: (href) => `${shellPath(cockpit?.transport.host)}#${href}`,
    }
  : {};

/** The style that is chosen in Cockpit's session menu; undefined outside Cockpit. */
export function useCockpitColorScheme(): "light" | "dark" | undefined {
  const system = useColorScheme(undefined, { getInitialValueInEffect: false });
  const style = useSyncExternalStore(
    onStorage,
    () => cockpit && localStorage.getItem("shell:style"),
  );
  return cockpit && (style === "light" || style === "dark" ? style : system);
}
