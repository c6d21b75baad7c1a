// SPDX-License-Identifier: Apache-2.0

/// Reading replicas, and copying whole snapshot trees from them.
package io.varve.engine.replica;
