// SPDX-License-Identifier: Apache-2.0

/// The HTTP API, tested over real sockets and TLS.
package io.varve.tests.api;
