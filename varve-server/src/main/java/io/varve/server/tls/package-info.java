// SPDX-License-Identifier: Apache-2.0

/// TLS for the API: the server's certificate, and how a client verifies it.
package io.varve.server.tls;
