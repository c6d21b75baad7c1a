// SPDX-License-Identifier: Apache-2.0
package io.varve.api;

/// A result that is sent piece by piece instead of as one JSON value.
public interface Streamed {}
