// One import is enough: MartletClient re-exports the driver and the lower-layer types that appear in its API.
@_exported public import Driver

@_exported public import enum CQL.BatchType
@_exported public import enum CQL.CQLError
@_exported public import struct CQL.ColumnSpecification
@_exported public import enum CQL.Compression
@_exported public import enum CQL.Event
@_exported public import struct CQL.InetAddress
@_exported public import enum CQL.ProtocolVersion
@_exported public import struct CQL.QueryOptions
@_exported public import struct CQL.SchemaChange
@_exported public import struct DataModel.CQLDuration
@_exported public import enum DataModel.CQLType
@_exported public import enum DataModel.Consistency
@_exported public import struct Environment.ClientSecurity
@_exported public import enum Environment.NetworkError
@_exported public import struct Environment.SocketAddress
@_exported public import struct Environment.TransportIdentity
