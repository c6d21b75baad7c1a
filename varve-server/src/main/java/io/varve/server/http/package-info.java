// SPDX-License-Identifier: Apache-2.0

/// The HTTP transport on Jetty: listening sockets, TLS, limits and routing. It knows no operation.
package io.varve.server.http;
