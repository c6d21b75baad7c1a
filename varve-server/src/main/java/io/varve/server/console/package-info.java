// SPDX-License-Identifier: Apache-2.0

/// The web console's side of the server: its files, its logins, and the checks that a browser
/// needs.
package io.varve.server.console;
