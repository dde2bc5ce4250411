<?xml version="1.0"?>
<!-- BasicPicketFileSystem adds this to Hadoop's defaults if Hadoop has LeaseRecoverable. -->
<configuration>
  <property>
    <name>fs.picket.impl</name>
    <value>picket.hadoop.PicketFileSystem</value>
  </property>
</configuration>
