// SPDX-License-Identifier: Apache-2.0

/// The caller's identity, and logins to the console.
package io.varve.api.session;
