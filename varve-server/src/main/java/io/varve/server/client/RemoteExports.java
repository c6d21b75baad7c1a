// SPDX-License-Identifier: Apache-2.0
package io.varve.server.client;

import io.varve.api.ApiException;
import io.varve.api.Operation;
import io.varve.api.Problem;
import io.varve.api.export.AttachDisk;
import io.varve.api.export.AttachedDisk;
import io.varve.api.export.DetachDisk;
import io.varve.api.export.DetachWord;
import io.varve.api.export.DetachedDisk;
import io.varve.api.export.ExportOperations;
import io.varve.api.export.ListExports;
import io.varve.engine.BusyException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.serve.ExportControl;
import io.varve.nbd.Export;
import io.varve.ops.Enums;
import io.varve.server.remote.ApiClient;
import io.varve.server.remote.NotConnectedException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// The exports of a server in another process.
final class RemoteExports implements ExportControl {
  private final ApiClient server;

  RemoteExports(Path socket) {
    this.server = ApiClient.local(socket);
  }

  @Override
  public List<Export> list() {
    return send(ExportOperations.LIST, new ListExports()).stream()
        .map(each ->
            new Export(
                each.disk(),
                Path.of(each.socket()),
                optionalPath(each.vhostSocket()),
                each.size(),
                each.writable(),
                each.clients(),
                List.of()))
        .toList();
  }

  @Override
  public Export attach(String disk) {
    AttachedDisk result = send(ExportOperations.ATTACH, new AttachDisk(disk, null, false, false));
    return new Export(
        result.disk(),
        Path.of(result.socket()),
        optionalPath(result.vhostSocket()),
        result.size(),
        result.writable(),
        result.clients(),
        result.refused());
  }

  @Override
  public List<String> detach(String word, boolean force) {
    int slash = word.indexOf('/');
    DetachedDisk result =
        slash < 0
            ? send(ExportOperations.DETACH_WORD, new DetachWord(word, force, null, false))
            : send(
                ExportOperations.DETACH,
                new DetachDisk(
                    word.substring(0, slash), word.substring(slash + 1), force, null, false));
    return result.servedBy();
  }

  private static @Nullable Path optionalPath(@Nullable String path) {
    return path == null ? null : Path.of(path);
  }

  private <Q extends Record, R> R send(Operation<Q, R> operation, Q request) {
    try {
      return server.send(operation, request);
    } catch (ApiException e) {
      throw refusal(e.problem());
    } catch (NotConnectedException e) {
      throw ExportControl.noServer(e);
    } catch (IOException e) {
      throw new BusyException(
          ProblemCode.BUSY,
          "the server did not answer: " + e.getMessage(),
          "Check its log, then try again.",
          e);
    }
  }

  /// Restores the exception that the server's engine threw.
  private static VarveException refusal(Problem problem) {
    String cure = Objects.requireNonNullElse(problem.cure(), "");
    ProblemCode code =
        Arrays.stream(ProblemCode.values())
            .filter(each -> Enums.word(each).equals(problem.code()))
            .findFirst()
            .orElse(ProblemCode.IO_ERROR);
    return switch (problem.status()) {
      case 404 -> new NotFoundException(code, problem.detail(), cure);
      case 409 -> new BusyException(code, problem.detail(), cure);
      default -> new RefusedException(code, problem.detail(), cure);
    };
  }
}
