// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.nbd.protocol.Greeting;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;

/// The data of one option, which a peer may have made up.
final class OptionData {
  /// The option makes no sense. The client may go on with another.
  static final class BadOptionException extends Exception {
    private static final long serialVersionUID = 1;

    BadOptionException(String message) {
      super(message, null, false, false);
    }
  }

  private final ByteBuffer data;

  OptionData(ByteBuffer data) {
    this.data = data;
  }

  int number() throws BadOptionException {
    requireLeft(Integer.BYTES);
    return data.getInt();
  }

  int shortNumber() throws BadOptionException {
    requireLeft(Short.BYTES);
    return Short.toUnsignedInt(data.getShort());
  }

  /// A text after its length.
  String text() throws BadOptionException {
    return text(number());
  }

  /// All that is left as a text.
  String rest() throws BadOptionException {
    return text(data.remaining());
  }

  private String text(int length) throws BadOptionException {
    requireLeft(length);
    if (length > Greeting.LONGEST_TEXT) {
      throw new BadOptionException("a name has at most " + Greeting.LONGEST_TEXT + " bytes");
    }
    ByteBuffer part = data.slice(data.position(), length);
    data.position(data.position() + length);
    try {
      return StandardCharsets.UTF_8.newDecoder().decode(part).toString();
    } catch (CharacterCodingException e) {
      throw new BadOptionException("a name is not UTF-8");
    }
  }

  void requireEnd() throws BadOptionException {
    if (data.hasRemaining()) {
      throw new BadOptionException(data.remaining() + " bytes too many");
    }
  }

  private void requireLeft(int length) throws BadOptionException {
    if (length < 0 || length > data.remaining()) {
      throw new BadOptionException("the option data is truncated");
    }
  }
}
