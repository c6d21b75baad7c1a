// SPDX-License-Identifier: Apache-2.0

/// Finds out who sends an HTTP request. The dispatcher decides what that caller may do.
package io.varve.server.auth;
