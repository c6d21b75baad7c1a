// SPDX-License-Identifier: Apache-2.0
package io.varve.server.client;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.vm.GivenDisk;
import java.io.IOException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/// The server of a home, for commands that let it serve disks.
public final class RunningServer {
  private static final String EXPORTS = "/api/v1/exports";
  private static final String OPEN_DISKS = "/api/v1/open-disks";
  private static final Duration LONGEST = Duration.ofMinutes(2);
  private static final Duration LONGEST_CLOSING = Duration.ofSeconds(5);
  private static final Duration BETWEEN_LOOKS = Duration.ofMillis(50);
  private static final String START =
      "Start it: varve serve. If it is running, use the same --home or VARVE_HOME as the server.";

  private final ServerCall server;
  private final Path socket;

  private RunningServer(Path socket) {
    this.socket = socket;
    this.server = new ServerCall(socket, LONGEST);
  }

  /// @throws NotFoundException if none was started with this home
  public static RunningServer of(Varve varve) {
    String address = DiskHost.of(varve).announced();
    if (address == null) {
      throw none(null);
    }
    return new RunningServer(Path.of(address.substring(address.indexOf(':') + 1)));
  }

  /// True if a VM has the disk from the server of this home; false where none runs.
  ///
  /// @param disk its address, with the pool
  public static boolean gives(Varve varve, String disk) {
    try {
      Map<String, @Nullable Object> open = JsonText.object(of(varve).call("GET", OPEN_DISKS, null));
      return JsonText.objects(open, "disks").stream()
          .anyMatch(each -> disk.equals(each.get("disk")));
    } catch (IOException | VarveException _) {
      return false;
    }
  }

  private static NotFoundException none(@Nullable Throwable cause) {
    return new NotFoundException(ProblemCode.NO_SERVER, "no server is running", START, cause);
  }

  /// A disk that is served.
  ///
  /// @param disk its address, and the name that clients ask for
  /// @param refused processes that do not get it; only [#attach] has them
  public record Export(
      String disk,
      String uri,
      String socket,
      long size,
      boolean writable,
      long clients,
      List<Long> refused) {

    /// The name of its node in QEMU.
    public String node() {
      return GivenDisk.nodeOf(disk);
    }
  }

  public List<Export> exports() {
    List<Export> exports = new ArrayList<>();
    if (call("GET", EXPORTS, null) instanceof List<?> list) {
      for (Object each : list) {
        exports.add(export(each));
      }
    }
    return exports;
  }

  public Export attach(String disk) {
    return export(call("POST", EXPORTS, JsonText.of(Map.of("disk", disk))));
  }

  /// @param word as it was attached: a disk, a snapshot, a pool or a pattern
  /// @return the words by which the disk is served all the same
  public List<String> detach(String word, boolean force) {
    String path = URLEncoder.encode(word, StandardCharsets.UTF_8).replace("%2F", "/");
    Object answer = call("DELETE", EXPORTS + "/" + path + (force ? "?force=true" : ""), null);
    return answer instanceof Map<?, ?> fields && fields.get("servedBy") instanceof List<?> words
        ? words.stream().map(String::valueOf).toList()
        : List.of();
  }

  /// What the stored definition of a VM has from now on.
  ///
  /// @param device what the VM calls the disk; null if nothing was changed
  /// @param running the VM has to start anew before it notices
  /// @param free the guest can have the disk at once, by [#give]
  public record Defined(@Nullable String device, boolean running, boolean free) {}

  /// Has the stored definition of a VM name this server for a disk, or the file of the disk again.
  ///
  /// @param vm a name in Varve's list, or a domain of the system's libvirt
  /// @param served false for the file
  public Defined define(Varve varve, String vm, String disk, boolean served) {
    DiskHost.Defined defined =
        DiskHost.of(varve)
            .define(vm, DiskAddress.parse(disk), socket.resolveSibling(ServeLink.DISKS), served);
    return new Defined(defined.device(), defined.running(), defined.free());
  }

  /// Makes the stored definition of a VM name the disk's file again. No server needs to run.
  public static Defined restore(Varve varve, String vm, String disk) {
    RunningServer server =
        DiskHost.of(varve).announced() == null
            ? new RunningServer(Path.of(ServeLink.SOCKET))
            : of(varve);
    return server.define(varve, vm, disk, false);
  }

  /// Gives a disk to a VM, and to its guest at once if that runs.
  public DiskHost.Given give(Varve varve, String vm, String disk) {
    return DiskHost.of(varve)
        .give(vm, DiskAddress.parse(disk), socket.resolveSibling(ServeLink.DISKS));
  }

  /// Takes it out of the VM again. A guest that runs lets go of it first.
  public DiskHost.Taken take(Varve varve, String vm, String disk) {
    DiskHost host = DiskHost.of(varve);
    DiskAddress address = DiskAddress.parse(disk);
    // QEMU flushes a disk before it closes it, and its guest stands until a server answers.
    exports();
    DiskHost.Taken taken = host.take(vm, address, socket.resolveSibling(ServeLink.DISKS));
    if (taken.device() != null) {
      awaitLeft(host.find(address).address().toString());
    }
    return taken;
  }

  /// QEMU has ended its connection. The server closes the disk then, and others can have it.
  private void awaitLeft(String disk) {
    long end = System.nanoTime() + LONGEST_CLOSING.toNanos();
    while (System.nanoTime() < end
        && exports().stream().anyMatch(each -> each.disk().equals(disk) && each.clients() > 0)) {
      LockSupport.parkNanos(BETWEEN_LOOKS.toNanos());
    }
  }

  private static Export export(@Nullable Object json) {
    try {
      Map<String, @Nullable Object> fields = JsonText.object(json);
      return new Export(
          JsonText.text(fields, "disk"),
          JsonText.text(fields, "uri"),
          JsonText.text(fields, "socket"),
          fields.get("size") instanceof Long size ? size : 0,
          Boolean.TRUE.equals(fields.get("writable")),
          fields.get("clients") instanceof Long clients ? clients : 0,
          fields.get("refused") instanceof List<?> refused
              ? refused.stream().map(Long.class::cast).toList()
              : List.of());
    } catch (IOException e) {
      throw unclear(e);
    }
  }

  private @Nullable Object call(String method, String path, @Nullable String body) {
    try {
      ServerCall.Answer answer = server.send(method, path, body);
      if (answer.isGood()) {
        return JsonText.parse(answer.body());
      }
      throw refusal(answer);
    } catch (ServerCall.NobodyThereException e) {
      throw none(e);
    } catch (IOException e) {
      throw unclear(e);
    }
  }

  private static BusyException unclear(IOException e) {
    return new BusyException(
        ProblemCode.BUSY,
        "the server did not answer: " + e.getMessage(),
        "Check its log, then try again.",
        e);
  }

  /// As the engine in the server has thrown it.
  private static VarveException refusal(ServerCall.Answer answer) throws IOException {
    Map<String, @Nullable Object> problem = JsonText.object(answer.body());
    String reason = JsonText.text(problem, "detail");
    String cure = String.valueOf(problem.getOrDefault("cure", ""));
    ProblemCode code = code(String.valueOf(problem.get("code")));
    return switch (answer.status()) {
      case 404 -> new NotFoundException(code, reason, cure);
      case 409 -> new BusyException(code, reason, cure);
      default -> new RefusedException(code, reason, cure);
    };
  }

  private static ProblemCode code(String word) {
    for (ProblemCode code : ProblemCode.values()) {
      if (code.name().equalsIgnoreCase(word.replace('-', '_'))) {
        return code;
      }
    }
    return ProblemCode.IO_ERROR;
  }
}
