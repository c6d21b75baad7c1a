// SPDX-License-Identifier: Apache-2.0
package io.varve.server.client;

import io.varve.engine.serve.DiskHost;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmLink;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;

/// Reaches Varve's own server: the address is the path of its API socket. Behind a `#` may stand
/// the disks of one VM, with commas between them:
/// `serve:/run/varve/varve-api.sock#main/shop,main/db`.
public final class ServeLink implements VmLink {
  /// The word before the colon.
  public static final String SCHEME = "serve";

  /// What every API socket is called, in a folder of its own.
  public static final String SOCKET = "varve-api.sock";

  /// Where its NBD clients connect, in the same folder.
  public static final String DISKS = DiskHost.NBD_SOCKET;

  private static final Duration BETWEEN_LOOKS = Duration.ofMillis(50);
  private static final int LOOKS = 200;
  private static final Path PROC = Path.of("/proc");

  @Override
  public String scheme() {
    return SCHEME;
  }

  @Override
  public RunningVm connect(String where) throws VmException {
    int hash = where.indexOf('#');
    List<String> only = hash < 0 ? List.of() : List.of(where.substring(hash + 1).split(",", -1));
    try {
      Path socket = Path.of(hash < 0 ? where : where.substring(0, hash));
      ServedVm server = new ServedVm(ServerCall.orders(socket), only);
      // After its start it opens the disks of guests that may come back.
      for (int tries = 0; server.lacksAny() && tries < LOOKS; tries++) {
        LockSupport.parkNanos(BETWEEN_LOOKS.toNanos());
        server.refresh();
      }
      if (server.lacksAny()) {
        // Else a snapshot or a revert of the VM would leave that disk out.
        throw new VmException(
            "varve serve has just started, and has not opened all disks of the VM yet",
            "Try again in a moment.");
      }
      if (!only.isEmpty() && server.disks().isEmpty()) {
        throw new VmGoneException("no client of the server has " + String.join(", ", only), null);
      }
      return server;
    } catch (ServerCall.NobodyThereException e) {
      throw new VmGoneException(String.valueOf(e.getMessage()), e);
    } catch (VmException e) {
      throw e;
    } catch (IOException e) {
      throw new VmException("the server at " + where + " does not answer", "", e);
    }
  }

  /// Those of the sockets of a process that are called as an API socket is.
  @Override
  public List<String> addressesOf(long process) {
    List<String> addresses = new ArrayList<>();
    try {
      Path folder = PROC.resolve(Long.toString(process));
      Set<String> own = sockets(folder);
      for (String line : Files.readAllLines(folder.resolve("net/unix"), StandardCharsets.UTF_8)) {
        // Num RefCount Protocol Flags Type St Inode Path
        String[] columns = line.strip().split("\\s+", 8);
        if (columns.length == 8
            && columns[7].endsWith("/" + SOCKET)
            && own.contains("socket:[" + columns[6] + "]")
            && !addresses.contains(SCHEME + ":" + columns[7])) {
          addresses.add(SCHEME + ":" + columns[7]);
        }
      }
    } catch (IOException _) {
      // It has ended, or belongs to another user.
    }
    return addresses;
  }

  private static Set<String> sockets(Path process) throws IOException {
    Set<String> sockets = new HashSet<>();
    try (var files = Files.newDirectoryStream(process.resolve("fd"))) {
      for (Path file : files) {
        try {
          sockets.add(Files.readSymbolicLink(file).toString());
        } catch (IOException _) {
          // Closed since.
        }
      }
    } catch (DirectoryIteratorException e) {
      throw e.getCause();
    }
    return sockets;
  }
}
