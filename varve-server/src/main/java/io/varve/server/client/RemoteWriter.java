// SPDX-License-Identifier: Apache-2.0
package io.varve.server.client;

import io.varve.api.ApiException;
import io.varve.api.Operation;
import io.varve.api.export.ExportOperations;
import io.varve.api.export.ListOpenDisks;
import io.varve.api.export.OpenDisks;
import io.varve.api.export.WriterReply;
import io.varve.api.export.WriterRequest;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.ServingWriter;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.nbd.Export;
import io.varve.server.remote.ApiClient;
import io.varve.server.remote.NotConnectedException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// The [ServingWriter] of a server in another process.
final class RemoteWriter implements ServingWriter {
  private final ApiClient server;

  RemoteWriter(Path socket) {
    this.server = ApiClient.local(socket);
  }

  private <Q extends Record, R> R send(Operation<Q, R> operation, Q request) throws VmException {
    try {
      return server.send(operation, request);
    } catch (ApiException e) {
      throw new VmException(
          e.problem().detail(), Objects.requireNonNullElse(e.problem().cure(), ""), e);
    } catch (NotConnectedException e) {
      throw new VmGoneException(String.valueOf(e.getMessage()), e);
    } catch (IOException e) {
      throw new NoAnswerException("the server did not answer: " + e.getMessage(), e);
    }
  }

  @Override
  public Status status() throws VmException {
    OpenDisks open = send(ExportOperations.LIST_OPEN, new ListOpenDisks());
    List<Export> disks =
        open.disks().stream()
            .map(each ->
                new Export(
                    each.disk(),
                    new VmDisk(each.device(), Path.of(each.file()), each.writable()),
                    each.clients(),
                    each.layers(),
                    each.busyNanos()))
            .toList();
    return new Status(disks, open.opening(), open.beginning());
  }

  private WriterReply call(
      String order, List<WriterRequest.Layer> layers, @Nullable String device, List<String> disks)
      throws VmException {
    return send(
        ExportOperations.WRITER,
        new WriterRequest(order, layers, device, disks, null, null, null, null, null));
  }

  @Override
  public Duration switchLayers(List<NewLayer> layers) throws VmException {
    List<WriterRequest.Layer> next =
        layers.stream()
            .map(each ->
                new WriterRequest.Layer(each.disk().device(), each.file().toString(), each.id()))
            .toList();
    Long nanos = call("switch", next, null, List.of()).pauseNanos();
    return nanos == null ? Duration.ZERO : Duration.ofNanos(nanos);
  }

  @Override
  public boolean reload(String device) throws VmException {
    return Boolean.TRUE.equals(call("look-again", List.of(), device, List.of()).changed());
  }

  @Override
  public boolean grow(String device, long size) throws VmException {
    WriterRequest request =
        new WriterRequest("grow", List.of(), device, List.of(), null, null, null, null, size);
    return Boolean.TRUE.equals(send(ExportOperations.WRITER, request).changed());
  }

  @Override
  public void settle() throws VmException {
    call("settle", List.of(), null, List.of());
  }

  @Override
  public void reserve(List<String> disks) throws VmException {
    call("keep", List.of(), null, disks);
  }

  @Override
  public void revert(
      String vm,
      List<String> disks,
      String snapshot,
      @Nullable String keepAs,
      @Nullable Instant keepUntil)
      throws VmException {
    send(
        ExportOperations.WRITER,
        new WriterRequest("revert", List.of(), null, disks, vm, snapshot, keepAs, keepUntil, null));
  }
}
