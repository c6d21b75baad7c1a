// SPDX-License-Identifier: Apache-2.0
package io.varve.server.console;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.server.http.HttpExchange;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.zip.GZIPOutputStream;

/// The files of the built page. The launcher names their directory in the property `varve.console`.
public final class PageFiles {
  private static final String INDEX = "index.html";

  /// Their names contain a hash of their content.
  private static final Pattern ASSET = Pattern.compile("/(assets/[\\w-]+\\.(js|css|svg))");

  private static final Map<String, String> TYPES =
      Map.of("js", "text/javascript", "css", "text/css", "svg", "image/svg+xml");

  private final Path folder;
  private final Map<String, byte[]> compressed = new ConcurrentHashMap<>();

  public PageFiles(Path folder) {
    this.folder = folder;
  }

  public static PageFiles installed() {
    return new PageFiles(Path.of(System.getProperty("varve.console", "console")));
  }

  /// @throws ApiException if this installation has no page
  public void requireBuilt() {
    if (!Files.isRegularFile(folder.resolve(INDEX))) {
      throw new ApiException(
          Problem.of(
              503,
              "no-console",
              "the console's page is missing from " + folder,
              "In a checkout, install Node.js and run dev/build-console. The package includes"
                  + " it."));
    }
  }

  void sendIndex(HttpExchange exchange) throws IOException {
    requireBuilt();
    exchange.send(200, "text/html; charset=utf-8", Files.readAllBytes(folder.resolve(INDEX)));
  }

  /// Returns false if the request's path names no asset.
  boolean sendAsset(HttpExchange exchange) throws IOException {
    Matcher asset = ASSET.matcher(exchange.path());
    if (!asset.matches() || !Files.isRegularFile(folder.resolve(asset.group(1)))) {
      return false;
    }
    String name = asset.group(1);
    boolean gzip = exchange.hasHeaderValue("Accept-Encoding", "gzip");
    byte[] content = gzip ? compressed(name) : Files.readAllBytes(folder.resolve(name));
    if (gzip) {
      exchange.setHeader("Content-Encoding", "gzip");
    }
    exchange
        .setHeader("Vary", "Accept-Encoding")
        .setHeader("Cache-Control", "max-age=31536000, immutable")
        .send(200, TYPES.get(asset.group(2)) + "; charset=utf-8", content);
    return true;
  }

  private byte[] compressed(String name) throws IOException {
    byte[] known = compressed.get(name);
    if (known == null) {
      ByteArrayOutputStream bytes = new ByteArrayOutputStream();
      try (OutputStream out = new GZIPOutputStream(bytes)) {
        Files.copy(folder.resolve(name), out);
      }
      known = bytes.toByteArray();
      compressed.put(name, known);
    }
    return known;
  }
}
