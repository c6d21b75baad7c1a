// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.server.HttpsOptions;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/// The options of `varve serve` for network access.
final class HttpsFlags {
  private static final Pattern ADDRESS = Pattern.compile("(\\[.+]|[^:\\[\\]]+):(\\d{1,5})");

  @Option(
      names = "--https",
      paramLabel = "ADDRESS:PORT",
      description = "also serve the API on the network, to clients with a token")
  @Nullable String address;

  @Option(
      names = "--cert",
      paramLabel = "FILE",
      description = "PEM certificate chain (default: generate a certificate and keep it)")
  @Nullable Path certificate;

  @Option(
      names = "--key",
      paramLabel = "FILE",
      description = "PEM private key (default: read it from the --cert file)")
  @Nullable Path key;

  /// Null without `--https`.
  @Nullable HttpsOptions options() {
    if (key != null && certificate == null) {
      throw new UsageException("--key needs --cert", "give the certificate too");
    }
    if (address == null) {
      if (certificate != null) {
        throw new UsageException("--cert needs --https", "add --https ADDRESS:PORT");
      }
      return null;
    }
    Matcher parts = ADDRESS.matcher(address);
    if (!parts.matches() || Integer.parseInt(parts.group(2)) > 65535) {
      throw new UsageException(
          "--https: '" + address + "' is not ADDRESS:PORT",
          "use a form such as 192.0.2.7:8443, 0.0.0.0:8443 or [::]:8443");
    }
    InetSocketAddress resolved =
        new InetSocketAddress(parts.group(1), Integer.parseInt(parts.group(2)));
    if (resolved.isUnresolved()) {
      throw new UsageException(
          "--https: unknown host '" + parts.group(1) + "'", "give an address of this host");
    }
    return new HttpsOptions(resolved, certificate, key);
  }
}
