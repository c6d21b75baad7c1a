// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.testkit.ToolRun;
import io.varve.testkit.Tools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/// Folders with certificates as QEMU's `tls-creds-x509` has them, made by openssl for a test.
final class Certificates {
  private Certificates() {}

  /// An authority, a server named `localhost`, and a client.
  static Path make(Path folder) throws IOException {
    Tools.require("openssl");
    Files.createDirectories(folder);
    openssl(
        folder,
        "req",
        "-x509",
        "-newkey",
        "rsa:2048",
        "-nodes",
        "-days",
        "30",
        "-subj",
        "/CN=Test authority",
        "-keyout",
        "ca-key.pem",
        "-out",
        "ca-cert.pem");
    sign(folder, "server", "localhost");
    sign(folder, "client", "a client");
    return folder;
  }

  private static void sign(Path folder, String side, String name) throws IOException {
    Files.writeString(folder.resolve("names"), "subjectAltName=DNS:" + name.replace(' ', '-'));
    openssl(
        folder,
        "req",
        "-newkey",
        "rsa:2048",
        "-nodes",
        "-subj",
        "/CN=" + name,
        "-keyout",
        side + "-key.pem",
        "-out",
        side + ".csr");
    openssl(
        folder,
        "x509",
        "-req",
        "-in",
        side + ".csr",
        "-CA",
        "ca-cert.pem",
        "-CAkey",
        "ca-key.pem",
        "-CAcreateserial",
        "-days",
        "30",
        "-extfile",
        "names",
        "-out",
        side + "-cert.pem");
  }

  private static void openssl(Path folder, String... arguments) throws IOException {
    List<String> command = new ArrayList<>(List.of("openssl"));
    command.addAll(Arrays.asList(arguments));
    ToolRun.of(command, folder, "").ok();
  }
}
