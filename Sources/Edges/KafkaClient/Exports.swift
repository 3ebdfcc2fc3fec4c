// These types appear in the client's public API, so `import KafkaClient` alone must be enough to name them.
@_exported import enum Model.ErrorCode
@_exported import struct Model.KafkaUUID
