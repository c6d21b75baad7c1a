// SPDX-License-Identifier: Apache-2.0
package io.varve.server.client;

import io.varve.api.ApiException;
import io.varve.api.Operation;
import io.varve.api.Problem;
import io.varve.ops.json.ApiJson;
import io.varve.ops.json.RequestCodec;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/// Sends typed requests to a server's socket.

record SocketCall(Path socket) {
  /// A server may have to flush a busy disk to slow storage.
  private static final Duration TIMEOUT = Duration.ofMinutes(2);

  /// @throws ApiException if the server refuses
  /// @throws ServerCall.NobodyThereException if nothing was sent
  /// @throws IOException if no answer came; the request may have been carried out
  <Q extends Record, R> R send(Operation<Q, R> operation, Q request) throws IOException {
    RequestCodec.Encoded encoded = RequestCodec.encode(operation, request);
    ServerCall.Answer answer =
        new ServerCall(socket, TIMEOUT)
            .send(encoded.method(), "/api/v1" + encoded.target(), encoded.body());
    var mapper = ApiJson.mapper();
    if (!answer.isGood()) {
      throw new ApiException(mapper.readValue(answer.body(), Problem.class));
    }
    var types = mapper.getTypeFactory();
    return mapper.readValue(
        answer.body(),
        operation.list()
            ? types.constructCollectionType(List.class, operation.resultType())
            : types.constructType(operation.resultType()));
  }
}
