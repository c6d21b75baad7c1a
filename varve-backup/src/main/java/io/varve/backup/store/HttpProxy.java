// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import java.math.BigInteger;
import java.net.InetAddress;
import java.net.URI;
import java.net.URISyntaxException;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The proxy that `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` select. Its text form contains no
/// secret. The AWS SDK's own reader ignores a malformed address, and matches no networks.
///
/// @param variable the one that names it
public record HttpProxy(
    String variable, URI endpoint, @Nullable String user, @Nullable String password) {
  /// Null for a direct connection. As in restic, the loopback interface is always direct.
  public static @Nullable HttpProxy of(S3Settings settings, Map<String, String> variables) {
    URI server = settings.location().endpoint();
    boolean tls = server.getScheme().equals("https");
    String variable = tls ? "HTTPS_PROXY" : "HTTP_PROXY";
    String text = value(variables, variable);
    String host = server.getHost().toLowerCase(Locale.ROOT);
    if (text.isEmpty() || host.matches("localhost|127(\\.\\d+){3}|\\[::1\\]")) {
      return null;
    }
    String name = settings.virtualHosted() ? settings.location().bucket() + "." + host : host;
    int port = server.getPort() >= 0 ? server.getPort() : tls ? 443 : 80;
    return Stream.of(value(variables, "NO_PROXY").toLowerCase(Locale.ROOT).split("[,\\s]+", -1))
            .anyMatch(entry -> excludes(entry.replaceFirst(":" + port + "$", ""), name))
        ? null
        : parse(variable, text);
  }

  private static String value(Map<String, String> variables, String name) {
    String upper = variables.getOrDefault(name, "").strip();
    return upper.isEmpty()
        ? variables.getOrDefault(name.toLowerCase(Locale.ROOT), "").strip()
        : upper;
  }

  private static boolean excludes(String entry, String host) {
    if (entry.contains("/")) {
      return isInNetwork(host, entry.split("/", 2));
    }
    return entry.equals("*")
        || host.equals("[" + entry + "]")
        || (!entry.isEmpty() && ("." + host).endsWith("." + entry.replaceFirst("^\\*?\\.", "")));
  }

  private static boolean isInNetwork(String host, String[] network) {
    try {
      byte[] address = InetAddress.ofLiteral(host).getAddress();
      byte[] base = InetAddress.ofLiteral(network[0]).getAddress();
      int differing = new BigInteger(1, address).xor(new BigInteger(1, base)).bitLength();
      return address.length == base.length
          && differing <= Byte.SIZE * base.length - Integer.parseInt(network[1]);
    } catch (IllegalArgumentException _) {
      // A host name is not resolved, and is in no network.
      return false;
    }
  }

  private static HttpProxy parse(String variable, String text) {
    String problem = "it has another scheme, or no host";
    try {
      URI uri = new URI(text.contains("://") ? text : "http://" + text).parseServerAuthority();
      if ("http".equalsIgnoreCase(uri.getScheme())
          && uri.getHost() != null
          && uri.getPort() < 1 << 16) {
        URI endpoint =
            new URI(
                "http",
                null,
                uri.getHost(),
                uri.getPort() < 0 ? 80 : uri.getPort(),
                null,
                null,
                null);
        if (uri.getUserInfo() == null) {
          return new HttpProxy(variable, endpoint, null, null);
        }
        String[] login = uri.getUserInfo().split(":", 2);
        return new HttpProxy(variable, endpoint, login[0], login.length > 1 ? login[1] : "");
      }
    } catch (URISyntaxException e) {
      // Its message would quote the password.
      problem = e.getReason();
    }
    throw new InvalidRequestException(
        ProblemCode.INVALID_REQUEST,
        "%s is not the address of an HTTP proxy: %s".formatted(variable, problem),
        "Write http://[USER:PASSWORD@]HOST:PORT, or add the server to NO_PROXY.");
  }

  @Override
  public String toString() {
    return "the proxy %s of %s".formatted(endpoint.getAuthority(), variable);
  }
}
