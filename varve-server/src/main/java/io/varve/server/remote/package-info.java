// SPDX-License-Identifier: Apache-2.0

/// The client of the API, for a server on a Unix socket or on the network.
package io.varve.server.remote;
