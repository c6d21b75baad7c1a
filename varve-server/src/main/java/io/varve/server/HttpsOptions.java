// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import java.net.InetSocketAddress;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// Where the API listens on the network.
///
/// @param address port 0 chooses a free one
/// @param certificate a PEM file; null to generate a certificate and keep it in the home
/// @param key a PEM file; null if the key is in the certificate's file
public record HttpsOptions(
    InetSocketAddress address, @Nullable Path certificate, @Nullable Path key) {}
