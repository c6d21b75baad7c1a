// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.crypto;

import static java.lang.foreign.MemorySegment.NULL;
import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.io.IOException;
import java.io.OutputStream;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.lang.invoke.MethodHandle;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.Objects;

/// SHA-256, AES in counter mode and Poly1305 from OpenSSL 3 or 4. Thread-safe.
///
/// All calls share one signature, because the linker generates a dozen classes for each at every
/// start. On x86-64 and AArch64, an integer is passed like a pointer, and a function ignores the
/// arguments that it does not declare. The calls are critical, so they access arrays in place.
///
/// Methods throw [IndexOutOfBoundsException] for a range outside its array, and
/// [IllegalStateException] if OpenSSL reports a failure.
public final class Libcrypto {
  /// Each major version has its own name, and these have the same functions.
  private static final List<String> FILES = List.of("libcrypto.so.3", "libcrypto.so.4");

  /// The length of an AES block, and of a Poly1305 tag.
  public static final int BLOCK = 16;

  /// The most bytes for one call. A garbage collection waits until a critical call returns.
  static final int SLICE = 256 << 10;

  private static final int SHA256_LENGTH = 32;
  private static final int POLY1305_KEY_LENGTH = 32;

  private static final MethodHandle DOWNCALL =
      Linker.nativeLinker()
          .downcallHandle(
              FunctionDescriptor.of(JAVA_LONG, ADDRESS, ADDRESS, ADDRESS, ADDRESS, ADDRESS),
              Linker.Option.critical(true));

  /// The functions, under their names in C.
  private enum Function {
    OSSL_LIB_CTX_new,
    ERR_get_error,
    EVP_MD_fetch,
    EVP_MD_CTX_new,
    EVP_DigestInit_ex,
    EVP_DigestUpdate,
    EVP_DigestFinal_ex,
    EVP_MD_CTX_free,
    EVP_CIPHER_fetch,
    EVP_CIPHER_CTX_new,
    EVP_EncryptInit_ex,
    EVP_EncryptUpdate,
    EVP_CIPHER_CTX_free,
    EVP_MAC_fetch,
    EVP_MAC_CTX_new,
    EVP_MAC_init,
    EVP_MAC_update,
    EVP_MAC_final,
    EVP_MAC_CTX_free
  }

  /// By the ordinal of the [Function].
  private final MemorySegment[] addresses = new MemorySegment[Function.values().length];

  private final MemorySegment sha256;
  private final MemorySegment aes128;
  private final MemorySegment aes256;
  private final MemorySegment poly1305;

  private Libcrypto(SymbolLookup library) {
    for (Function function : Function.values()) {
      addresses[function.ordinal()] = library.findOrThrow(function.name());
    }
    // A private context ignores openssl.cnf, which may select providers that lack Poly1305.
    MemorySegment context = create(Function.OSSL_LIB_CTX_new, NULL, NULL);
    sha256 = create(Function.EVP_MD_fetch, context, text("SHA256"));
    aes128 = create(Function.EVP_CIPHER_fetch, context, text("AES-128-CTR"));
    aes256 = create(Function.EVP_CIPHER_fetch, context, text("AES-256-CTR"));
    poly1305 = create(Function.EVP_MAC_fetch, context, text("POLY1305"));
  }

  /// Loads the library. An instance is never freed, so keep it.
  ///
  /// @throws IOException if the library is missing, or lacks a function or an algorithm
  public static Libcrypto load() throws IOException {
    List<String> failures = new ArrayList<>();
    for (String file : FILES) {
      try {
        return load(file);
      } catch (IOException e) {
        failures.add(e.getMessage());
      }
    }
    throw new IOException(String.join("; ", failures));
  }

  static Libcrypto load(String file) throws IOException {
    try {
      return new Libcrypto(SymbolLookup.libraryLookup(file, Arena.global()));
    } catch (IllegalArgumentException | NoSuchElementException | IllegalStateException e) {
      throw new IOException("%s is missing or unusable (%s)".formatted(file, e.getMessage()), e);
    }
  }

  /// Starts a hash. The caller must close it.
  public Sha256 sha256() {
    Sha256 hash = new Sha256(create(Function.EVP_MD_CTX_new, NULL, NULL));
    try {
      run(Function.EVP_DigestInit_ex, hash.context, sha256, NULL, NULL, NULL);
      return hash;
    } catch (RuntimeException e) {
      hash.close();
      throw e;
    }
  }

  /// Hashes the bytes that are written to it. For one thread.
  public final class Sha256 extends OutputStream {
    private final MemorySegment context;
    private boolean closed;

    private Sha256(MemorySegment context) {
      this.context = context;
    }

    @Override
    public void write(int value) {
      write(new byte[] {(byte) value}, 0, 1);
    }

    @Override
    public void write(byte[] data, int offset, int length) {
      requireOpen();
      update(Function.EVP_DigestUpdate, context, range(data, offset, length));
    }

    /// Returns the hash, and closes the stream.
    public byte[] finish() {
      requireOpen();
      byte[] hash = new byte[SHA256_LENGTH];
      run(Function.EVP_DigestFinal_ex, context, MemorySegment.ofArray(hash), NULL, NULL, NULL);
      close();
      return hash;
    }

    private void requireOpen() {
      if (closed) {
        throw new IllegalStateException("the hash is closed");
      }
    }

    @Override
    public void close() {
      if (!closed) {
        closed = true;
        free(Function.EVP_MD_CTX_free, context);
      }
    }
  }

  /// Encrypts or decrypts `length` bytes. The two ranges must be the same or disjoint.
  ///
  /// @param key 16 or 32 bytes
  /// @param counter the first counter block, which is incremented as a 128-bit big-endian number
  public void aesCtr(
      byte[] key, byte[] counter, byte[] in, int from, byte[] out, int to, int length) {
    if ((key.length != BLOCK && key.length != 2 * BLOCK) || counter.length != BLOCK) {
      throw new IllegalArgumentException("an AES key or counter has the wrong length");
    }
    MemorySegment source = range(in, from, length);
    MemorySegment target = range(out, to, length);
    MemorySegment written = MemorySegment.ofArray(new int[1]);
    MemorySegment context = create(Function.EVP_CIPHER_CTX_new, NULL, NULL);
    try {
      run(
          Function.EVP_EncryptInit_ex,
          context,
          key.length == BLOCK ? aes128 : aes256,
          NULL,
          MemorySegment.ofArray(key),
          MemorySegment.ofArray(counter));
      // A stream cipher buffers nothing, so it needs no final call.
      for (long at = 0; at < length; at += SLICE) {
        MemorySegment count = integer(Math.min(SLICE, length - at));
        run(
            Function.EVP_EncryptUpdate,
            context,
            target.asSlice(at),
            written,
            source.asSlice(at),
            count);
      }
    } finally {
      free(Function.EVP_CIPHER_CTX_free, context);
    }
  }

  /// Returns the tag of a message.
  ///
  /// @param key the one-time key `r || s`, of 32 bytes
  public byte[] poly1305(byte[] key, byte[] message, int offset, int length) {
    if (key.length != POLY1305_KEY_LENGTH) {
      throw new IllegalArgumentException("a Poly1305 key has the wrong length");
    }
    MemorySegment data = range(message, offset, length);
    byte[] tag = new byte[BLOCK];
    MemorySegment written = MemorySegment.ofArray(new long[1]);
    MemorySegment context = create(Function.EVP_MAC_CTX_new, poly1305, NULL);
    try {
      run(
          Function.EVP_MAC_init,
          context,
          MemorySegment.ofArray(key),
          integer(key.length),
          NULL,
          NULL);
      update(Function.EVP_MAC_update, context, data);
      run(
          Function.EVP_MAC_final,
          context,
          MemorySegment.ofArray(tag),
          written,
          integer(tag.length),
          NULL);
      return tag;
    } finally {
      free(Function.EVP_MAC_CTX_free, context);
    }
  }

  private void update(Function function, MemorySegment context, MemorySegment data) {
    for (long at = 0; at < data.byteSize(); at += SLICE) {
      MemorySegment count = integer(Math.min(SLICE, data.byteSize() - at));
      run(function, context, data.asSlice(at), count, NULL, NULL);
    }
  }

  private static MemorySegment range(byte[] array, int offset, int length) {
    Objects.checkFromIndexSize(offset, length, array.length);
    return MemorySegment.ofArray(array).asSlice(offset, length);
  }

  private static MemorySegment integer(long value) {
    return MemorySegment.ofAddress(value);
  }

  private static MemorySegment text(String text) {
    return MemorySegment.ofArray((text + '\0').getBytes(StandardCharsets.US_ASCII));
  }

  /// Calls a function that returns a null pointer after an error.
  private MemorySegment create(Function function, MemorySegment a, MemorySegment b) {
    long pointer = invoke(function, a, b, NULL, NULL, NULL);
    if (pointer == 0) {
      throw failure(function);
    }
    return MemorySegment.ofAddress(pointer);
  }

  /// Calls a function that returns the `int` 1 on success.
  private void run(
      Function function,
      MemorySegment a,
      MemorySegment b,
      MemorySegment c,
      MemorySegment d,
      MemorySegment e) {
    if ((int) invoke(function, a, b, c, d, e) != 1) {
      throw failure(function);
    }
  }

  private void free(Function function, MemorySegment context) {
    invoke(function, context, NULL, NULL, NULL, NULL);
  }

  /// `openssl errstr CODE` explains the code.
  private IllegalStateException failure(Function function) {
    long code = invoke(Function.ERR_get_error, NULL, NULL, NULL, NULL, NULL);
    return new IllegalStateException("%s failed with OpenSSL error %X".formatted(function, code));
  }

  private long invoke(
      Function function,
      MemorySegment a,
      MemorySegment b,
      MemorySegment c,
      MemorySegment d,
      MemorySegment e) {
    try {
      return (long) DOWNCALL.invokeExact(addresses[function.ordinal()], a, b, c, d, e);
    } catch (RuntimeException | Error failure) {
      throw failure;
    } catch (Throwable impossible) {
      throw new LinkageError(function.name(), impossible);
    }
  }
}
