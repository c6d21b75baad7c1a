// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.nbd.protocol.Command;
import io.varve.nbd.protocol.ErrorNumber;
import io.varve.nbd.protocol.RequestHeader;
import java.io.IOException;
import java.util.function.ToIntFunction;

/// Serves a request for a new size. It runs in the connection's own thread, so later requests of
/// that client meet the new size.
///
/// @param numbers gives the error number for a failure of the disk
record ResizeReplies(
    Export export, Replies replies, Gates.Gate gate, ToIntFunction<Exception> numbers) {

  void serve(RequestHeader request) throws IOException {
    // A resize may take long, and earlier replies need not wait for it.
    replies.send();
    try {
      check(request);
      resize(request.offset());
      if (request.has(Command.FUA)) {
        export.flush();
      }
    } catch (IOException | RuntimeException e) {
      // Other messages may name files of the server.
      String reason = e instanceof NbdErrorException ? String.valueOf(e.getMessage()) : "";
      replies.error(request.cookie(), request.offset(), numbers.applyAsInt(e), reason);
      return;
    }
    replies.done(request.cookie(), request.offset());
  }

  private void check(RequestHeader request) throws NbdErrorException {
    if (export.readOnly()) {
      throw new NbdErrorException(ErrorNumber.EPERM, "the disk is read-only");
    }
    if (!export.resizable()) {
      throw invalid("the disk cannot be resized");
    }
    if ((request.flags() & ~Command.FUA) != 0 || request.length() != 0) {
      throw invalid("a resize must have length 0 and no flag except FUA");
    }
    int block = export.blockSizes().minimum();
    if (request.offset() < 0 || request.offset() % block != 0) {
      throw invalid("the size must be a multiple of %d bytes, and below 2^63".formatted(block));
    }
  }

  private static NbdErrorException invalid(String reason) {
    return new NbdErrorException(ErrorNumber.EINVAL, reason);
  }

  private void resize(long size) throws IOException {
    gate.requests().enter();
    try {
      export.resize(size);
    } finally {
      gate.requests().leave();
    }
  }
}
