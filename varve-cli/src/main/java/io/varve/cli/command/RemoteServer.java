// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.Client;
import io.varve.api.Observer;
import io.varve.api.system.SystemOperations;
import io.varve.api.system.SystemRequest;
import io.varve.api.system.Version;
import io.varve.cli.Terminal;
import io.varve.cli.UsageException;
import io.varve.ops.PeerVersions;
import io.varve.server.remote.ApiClient;
import io.varve.server.tls.Fingerprint;
import io.varve.server.tls.ServerTrust;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.file.Path;
import java.util.Objects;

/// The server that `--server` or `VARVE_SERVER` names. A class of its own, so that a local command
/// loads no HTTP or TLS code.
final class RemoteServer {
  private RemoteServer() {}

  static Client connect(Root root) {
    Terminal terminal = root.terminal();
    if (root.server != null && root.home != null) {
      throw new UsageException(
          "--home and --server exclude each other", "omit --home: the server uses its own");
    }
    URI url = url(root.server != null ? root.server : terminal.variable("VARVE_SERVER"));
    String token = terminal.variable("VARVE_TOKEN").strip();
    if (!token.matches("[!-~]*")) {
      throw new UsageException(
          "VARVE_TOKEN is not a token", "set it to the one line that 'varve token create' prints");
    }
    Client server = ApiClient.remote(url, trust(root), token.isEmpty() ? null : token);
    Version version =
        server.call(SystemOperations.VERSION, new SystemRequest(), Observer.NONE).result();
    PeerVersions.require("the server " + url, version.varve());
    return server;
  }

  private static URI url(String text) {
    String cure = "write it as https://HOST:PORT";
    try {
      URI url = new URI(text.contains("://") ? text : "https://" + text);
      if (!"https".equals(url.getScheme())
          || url.getHost() == null
          || url.getPort() > 65535
          || url.getUserInfo() != null
          || url.getQuery() != null
          || !url.getPath().matches("(/api/v1)?/?")) {
        throw new UsageException("'" + text + "' is not the HTTPS address of a server", cure);
      }
      return URI.create("https://" + url.getRawAuthority());
    } catch (URISyntaxException _) {
      throw new UsageException("'" + text + "' is not a URL", cure);
    }
  }

  /// An option overrides both variables.
  private static ServerTrust trust(Root root) {
    boolean given = root.fingerprint != null || root.ca != null;
    String fingerprint =
        given
            ? Objects.toString(root.fingerprint, "")
            : root.terminal().variable("VARVE_FINGERPRINT");
    String ca = given ? Objects.toString(root.ca, "") : root.terminal().variable("VARVE_CA");
    if (fingerprint.isEmpty() == ca.isEmpty()) {
      throw new UsageException(
          ca.isEmpty()
              ? "the server cannot be verified without --fingerprint or --ca"
              : "both a fingerprint and a CA are given",
          "give either the fingerprint that the server prints at its start (--fingerprint or"
              + " VARVE_FINGERPRINT), or a CA file (--ca or VARVE_CA)");
    }
    try {
      return ca.isEmpty()
          ? ServerTrust.pinned(Fingerprint.parse(fingerprint))
          : ServerTrust.authorities(Path.of(ca));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
