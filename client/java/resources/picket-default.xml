<?xml version="1.0"?>
<!-- BasicPicketFileSystem adds this to Hadoop's defaults. The jar also has a copy named hadoop-site.xml, the only file
     that Hadoop reads from a jar before FileContext or the cache of FileSystem needs these settings. -->
<configuration>
  <property>
    <name>fs.AbstractFileSystem.picket.impl</name>
    <value>picket.hadoop.PicketFs</value>
  </property>
  <!-- The indirection tells this default from a job's own wish for file systems that share nothing. -->
  <property>
    <name>fs.picket.impl.disable.cache</name>
    <value>${fs.picket.internal.own.cache}</value>
  </property>
  <property>
    <name>fs.picket.internal.own.cache</name>
    <value>true</value>
  </property>
</configuration>
