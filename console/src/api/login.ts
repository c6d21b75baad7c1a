// SPDX-License-Identifier: Apache-2.0
import { createStore } from "../ui/store";

/**
 * Browsers send a cookie to every port of a host, so the server accepts the login's cookie only with
 * this key. Local storage is separate for each port, and is shared by the tabs.
 */
const STORED_KEY = "varve-key";

/** Set once, so that nothing that one login has started continues under the next. */
let key = "";

export const pageKey = () => key;

/** Runs before the first request. In Cockpit, the page has no login of its own. */
export function loadLogin() {
  // A login URL redirects to this fragment.
  const given = /^#key=([0-9a-f]+)$/.exec(location.hash)?.[1];
  if (given) {
    localStorage.setItem(STORED_KEY, given);
    history.replaceState(null, "", location.pathname + location.search);
  }
  key = localStorage.getItem(STORED_KEY) ?? "";
  addEventListener("storage", followStoredKey);
  addEventListener("pageshow", followStoredKey);
}

/** True while the page is being replaced. */
export const leaving = createStore(false);

/**
 * A page serves one login. Loading it again drops all that it has kept: notices, dialogs, data and
 * the outcomes of running actions.
 */
export function leavePage(to?: string) {
  const begun = leaving.get();
  leaving.update(() => true);
  if (to) location.replace(to);
  else if (!begun) location.reload();
}

export function beginLogin(newKey: string) {
  localStorage.setItem(STORED_KEY, newKey);
  leavePage();
}

/** The address may name VMs or a guest's files, so it is dropped too. */
export function endLogin() {
  localStorage.removeItem(STORED_KEY);
  leavePage("/");
}

/** Follows a login or logout in another tab, or while this page was in the back-forward cache. */
function followStoredKey() {
  const stored = localStorage.getItem(STORED_KEY) ?? "";
  if (stored !== key) leavePage(stored ? undefined : "/");
}

/** A link cannot send the key in a header. It gets a signature that is valid only for its target. */
export async function signedUrl(path: string): Promise<string> {
  const { pathname, search } = new URL(path, location.href);
  const bytes = (text: string) => new TextEncoder().encode(text);
  const algorithm = { name: "HMAC", hash: "SHA-256" };
  const secret = await crypto.subtle.importKey("raw", bytes(key), algorithm, false, ["sign"]);
  const signature = await crypto.subtle.sign("HMAC", secret, bytes(pathname + search));
  const hex = [...new Uint8Array(signature)].map((byte) => byte.toString(16).padStart(2, "0"));
  return `${pathname}${search}${search ? "&" : "?"}signature=${hex.join("")}`;
}
